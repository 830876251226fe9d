// The named reader `router`. It serves the tenants of its cache over HTTP, and looks up the cell four times a second.
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';

const servers = process.env.NATS_URL;
const metad = await MetadClient.connect({ servers, namespace: 'prod', timeoutMs: 200_000 });
const cache = metad.cache('placement', { reader: 'router' });
await cache.ready();
const server = createServer((_, response) => {
  response.end(JSON.stringify(Array.from(cache.all(), ({ id }) => id)));
}).listen(8000, '127.0.0.1');
const stop = new AbortController();
process.once('SIGTERM', () => stop.abort());

while (!stop.signal.aborted) {
  try {
    await metad.query('GetCell', { cell: 'large' });
    console.log('found');
  } catch (error) {
    console.log(`failure: ${error.code} ${error.message}`);
  }
  await sleep(250);
}
server.close();
await metad.close();

import { createServer } from 'node:http';
import { MetadClient, MetadError } from '@metad/client';
import { addressOf, connection, maxStaleMs } from './settings.mjs';

const metad = await MetadClient.connect({ ...connection, waitForConnection: false });
const persist = process.env.CACHE_FILE;
const options = { maxStaleMs, reader: 'router', persist };
const placements = metad.cache('placement', options);

async function route(customer) {
  const placement = placements.get(customer);
  if (!placement) return [404, { error: 'there is no such customer' }];
  const { cell, epoch, movingTo } = placement.data;
  if (movingTo !== undefined) return [503, { error: 'the customer is moving' }];
  const reply = await fetch(`${addressOf(cell, customer)}?epoch=${epoch}`, {
    method: 'POST',
    signal: AbortSignal.timeout(10_000),
  });
  return [reply.status, { cell, epoch, ...(await reply.json()) }];
}

const server = createServer((request, response) => {
  void route(request.url.slice(1))
    .catch((error) => [error instanceof MetadError ? 503 : 502, { error: error.message }])
    .then(([status, body]) => response.writeHead(status).end(`${JSON.stringify(body)}\n`));
});
server.listen(Number(process.env.PORT ?? 3000), '127.0.0.1', () => {
  console.log(`the router listens on port ${server.address().port}`);
});

// Closing the client removes the router's registration, so that no move waits for it.
const stop = () => void metad.close().then(() => process.exit());
process.once('SIGINT', stop).once('SIGTERM', stop);

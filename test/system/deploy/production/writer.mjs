// Writes a new placement four times a second, and looks each one up. The time limit only ends a call that hangs.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';

const servers = process.env.NATS_URL;
const metad = await MetadClient.connect({ servers, namespace: 'prod', timeoutMs: 200_000 });
const stop = new AbortController();
process.once('SIGTERM', () => stop.abort());

while (!stop.signal.aborted) {
  const tenant = randomUUID();
  try {
    await metad.command('PutPlacement', { tenant, cell: 'large', size: 1 });
    console.log(`acknowledged ${tenant}`);
    await metad.query('GetPlacement', { tenant });
  } catch (error) {
    console.log(`failure: ${error.code} ${error.message}`);
  }
  await sleep(250);
}
await metad.close();

import { once } from 'node:events';
import type { MetadClient } from '@metad/client';
import { connect, type NatsConnection } from '@nats-io/transport-node';

/**
 * A process that keeps caches open, on one or more connections. Each message from its parent is a
 * number of caches to add. The reply is the number of NATS messages that the process has received and
 * sent so far.
 */
const [, , servers = '', library = '', connectionCount, maxStaleMs] = process.argv;
const options = { maxStaleMs: Number(maxStaleMs) };
const { MetadClient: Client } = (await import(library)) as { MetadClient: typeof MetadClient };
const connections: NatsConnection[] = [];
const clients: MetadClient[] = [];
while (clients.length < Number(connectionCount)) {
  const connection = await connect({ servers });
  connections.push(connection);
  clients.push(await Client.over(connection, { namespace: 'idle' }));
}
const openCache = (at: number): Promise<unknown> =>
  (clients[at % clients.length] as MetadClient).cache('tenant', options).ready();
process.on('disconnect', () => process.exit());
for (;;) {
  const statistics = connections.map((connection) => connection.stats());
  process.send?.(statistics.reduce((sum, { inMsgs, outMsgs }) => sum + inMsgs + outMsgs, 0));
  const [count] = (await once(process, 'message')) as [number];
  await Promise.all(Array.from({ length: count }, (_, at) => openCache(at)));
}

import { once } from 'node:events';
import { MetadClient } from '@metad/client';
import { connect } from '@nats-io/transport-node';

/**
 * A process that keeps caches open. Each message from its parent is a number of caches to add. The
 * reply is the number of NATS messages that the process has received and sent so far.
 */
const [, , servers = '', maxStaleMs] = process.argv;
const options = maxStaleMs === undefined ? {} : { maxStaleMs: Number(maxStaleMs) };
const connection = await connect({ servers });
const client = await MetadClient.over(connection, { namespace: 'idle' });
process.on('disconnect', () => process.exit());
for (;;) {
  const { inMsgs, outMsgs } = connection.stats();
  process.send?.(inMsgs + outMsgs);
  const [count] = (await once(process, 'message')) as [number];
  await Promise.all(Array.from({ length: count }, () => client.cache('tenant', options).ready()));
}

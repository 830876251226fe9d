import { expect, it } from '@jest/globals';
import { LEVEL_OF } from '@metad/contract';
import { parseWatchFilter } from '@metad/kinds/queries';
import { openStreamSchema } from '../../src/events/remote/protocol.js';
import { FakeWatchLog } from '../../src/watch/testing/fake-watch-log.js';
import { TestWatchConsumer, WatchTestNode } from '../../src/watch/testing/watched-node.js';
import { readGoldenJson } from './released-files.js';

const peerRequests = [
  { type: 'currentRecords', partition: 1, namespace: 'prod', kind: ['resource', 'tenant'] },
  { type: 'atOldestSnapshot', partition: 1, scope: { namespace: 'prod', kind: ['resource'] } },
  { type: 'atOldestSnapshot', partition: 1, scope: { namespace: null, kind: null } },
];

async function watchFromBase(batchBytesMax: number) {
  const log = new FakeWatchLog(2);
  log.encodeEventRecord = (record) => ({
    text: log.bodyText(record),
    computed: record.key === 'b' ? { zone: 'eu' } : undefined,
  });
  for (const key of ['a', 'b'])
    log.append(1, { key, value: {} }, { kind: 'tenant', key, value: {} });
  log.compact(1, 2);
  log.append(1, { key: 'a', value: null });
  const node = new WatchTestNode(log);
  const filter = parseWatchFilter('prod', {}, node.kinds, { kinds: ['resource'], erasures: true });
  const consumer = Object.assign(new TestWatchConsumer(), { batchBytesMax });
  consumer.watcher = node.sessions.open(filter, 'base', consumer);
  await node.settle();
  // The erasures come after the watch has read their targets, which it would otherwise omit.
  log.erase(1, { namespace: 'prod', kind: 'resource', key: 'a' });
  log.erase(1, { namespace: 'prod' });
  await node.settle();
  return consumer.received;
}

it('sends a base and erasures, and reads the requests of peers, as level 9 does', async () => {
  const messages = { single: await watchFromBase(0), batched: await watchFromBase(4_096) };
  const golden = await readGoldenJson('replay-watches', LEVEL_OF.replayWatches, () => ({
    messages,
    peerRequests,
  }));
  expect(messages).toEqual(golden.messages);
  for (const request of golden.peerRequests)
    expect(openStreamSchema.parse({ caller: 'n4', request }).request).toEqual(request);
});

it('sends the deletion of an erased record as release 0.11 does', async () => {
  const log = new FakeWatchLog(1);
  log.append(1, { key: 'acme/db', value: { node: 'n1' } });
  log.append(1, { key: 'acme/db', value: null, reason: 'closed' });
  log.erase(1, { namespace: 'prod', kind: 'resource', key: 'acme/db' });
  const node = new WatchTestNode(log);
  const { received } = node.watch('m1.aa.1.1');
  await node.settle();
  expect(received).toMatchObject([{ event: 'change', erased: true }]);
  expect(received).toEqual(await readGoldenJson('erased-deletion', 11, () => received));
});

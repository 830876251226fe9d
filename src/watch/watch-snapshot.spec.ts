import { describe, expect, it } from '@jest/globals';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { TestWatchConsumer, WatchTestNode } from './testing/watched-node.js';

function open(node: WatchTestNode, batchBytesMax: number, filter = {}, answers = true) {
  const consumer = Object.assign(new TestWatchConsumer(), { batchBytesMax, answers });
  consumer.watcher = node.watchOn('snapshot', filter, 'prod', consumer);
  return consumer;
}

function nodeWith(count: number, text: (at: number) => string): WatchTestNode {
  const log = new FakeWatchLog(2);
  for (let at = 0; at < count; at += 1) {
    log.append(1 + (at % 2), { key: `r${at}`, value: { node: `n${at % 3}`, text: text(at) } });
  }
  return new WatchTestNode(log);
}

const recordsOf = ({ received }: TestWatchConsumer) =>
  received.flatMap(({ record, records, position }) =>
    [record ?? records ?? []].flat().map((one) => ({ record: one, position })),
  );

describe('a snapshot in batches', () => {
  it.each([{}, { node: 'n1' }])('has the same records and positions with %j', async (filter) => {
    const node = nodeWith(300, (at) => '€'.repeat(at));
    const [single, batched] = [open(node, 0, filter), open(node, 8_000, filter)];
    await node.settle();
    expect(single.all('snapshot', 'record')).toHaveLength('node' in filter ? 100 : 300);
    expect(recordsOf(batched)).toEqual(recordsOf(single));
    expect(batched.received.length).toBeLessThan(single.received.length / 4);
    expect(batched.all('snapshot-end', 'messages')).toEqual([batched.received.length - 1]);
    for (const message of batched.received) {
      expect(Buffer.byteLength(JSON.stringify(message))).toBeLessThanOrEqual(8_000);
    }
  });

  it('sends a record that exceeds a batch as a plain snapshot message', async () => {
    const node = nodeWith(10, (at) => (at === 4 ? 'x'.repeat(9_000) : ''));
    const consumer = open(node, 8_000);
    await node.settle();
    expect(consumer.all('snapshot', 'record')).toMatchObject([{ id: 'r4' }]);
    expect(recordsOf(consumer)).toHaveLength(10);
  });

  it('waits for a consumer that does not acknowledge', async () => {
    const node = nodeWith(1_000, () => 'x'.repeat(1_000));
    const consumer = open(node, 96_000, {}, false);
    await node.settle();
    expect(recordsOf(consumer).length).toBeLessThan(300);
    consumer.answers = true;
    consumer.watcher?.answered(consumer.marks.at(-1) as number);
    await node.settle();
    expect(recordsOf(consumer)).toHaveLength(1_000);
  });

  it('lets other work run while it examines large records that do not match', async () => {
    const node = nodeWith(100, () => 'x'.repeat(60_000));
    const consumer = open(node, 96_000, { node: 'none' });
    let turns = 0;
    for (; consumer.received.length === 0; turns += 1) await new Promise(setImmediate);
    expect(turns).toBeGreaterThan(5);
  });
});

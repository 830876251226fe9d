import { beforeEach, describe, expect, it, afterEach, jest } from '@jest/globals';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { WatchTestNode, type TestWatchConsumer } from './testing/watched-node.js';
import type { Watcher } from '@metad/reads';

let log: FakeWatchLog;
beforeEach(() => {
  log = new FakeWatchLog(2);
});

describe('a namespace', () => {
  it('has a limit on open watches, and a closed watch frees its slot', () => {
    const node = new WatchTestNode(log, {}, { watches: 2 });
    const [first] = [node.watch('now'), node.watch('now')];
    const details = expect.objectContaining({ limit: 'watches', max: 2, namespace: 'prod' });
    const refused = { code: 'OVERLOADED', details };
    expect(() => node.watch('now')).toThrow(expect.objectContaining(refused));
    node.watch('now', {}, 'test');
    node.sessions.close(first.watcher as Watcher);
    node.watch('now');
    expect(() => node.watch('now')).toThrow(expect.objectContaining(refused));
  });

  it('lets the event loop run between its small snapshots', async () => {
    const node = new WatchTestNode(log, {}, { lists: 1 });
    log.append(1, { key: 'a', value: {} });
    const watches = Array.from({ length: 5 }, () => node.watch('snapshot'));
    const finished = () => watches.filter(({ received }) => received.length > 0).length;
    await new Promise(setImmediate);
    expect(finished()).toBe(1);
    await node.settle();
    expect(finished()).toBe(5);
  });

  describe('whose consumer has not acknowledged a snapshot of 100 records', () => {
    let node: WatchTestNode;
    let unread: TestWatchConsumer;
    let next: TestWatchConsumer;
    beforeEach(async () => {
      jest.useFakeTimers({ doNotFake: ['setImmediate', 'queueMicrotask', 'nextTick'] });
      node = new WatchTestNode(log, {}, { lists: 1 });
      for (let nth = 0; nth < 100; nth += 1) log.append(1, { key: `k${nth}`, value: {} });
      unread = node.watch('snapshot', {}, 'prod', false);
      next = node.watch('snapshot');
      await node.settle();
    });
    afterEach(() => void jest.useRealTimers());

    it.each([
      ['its acknowledgement', () => unread.watcher.answered(unread.marks.at(-1))],
      ['the end of that watch', () => node.sessions.close(unread.watcher)],
      ['a millisecond per message', () => jest.advanceTimersByTime(101)],
    ])('gets its next snapshot after %s', async (_, act) => {
      expect(unread.received.at(-1).event).toBe('snapshot-end');
      expect(next.received).toEqual([]);
      act();
      await node.settle();
      expect(next.received.at(-1).event).toBe('snapshot-end');
    });
  });

  it('receives a limited number of snapshots concurrently, and the others afterwards', async () => {
    const node = new WatchTestNode(
      log,
      { window: { messagesMax: 1, bytesMax: 1e6 } },
      { lists: 1 },
    );
    for (const namespace of ['prod', 'test']) log.append(1, { key: 'a', value: {}, namespace });
    log.append(1, { key: 'b', value: {} });
    const slow = node.watch('snapshot', {}, 'prod', false);
    const [gone, next] = [node.watch('snapshot'), node.watch('snapshot')];
    const other = node.watch('snapshot', {}, 'test');
    await node.settle();
    expect(other.received.at(-1)?.event).toBe('snapshot-end');
    node.sessions.close(gone.watcher as Watcher);
    expect(next.received).toEqual([]);
    node.sessions.close(slow.watcher as Watcher);
    await node.settle();
    expect(next.received.map(({ event }) => event)).toEqual([
      'snapshot',
      'snapshot',
      'snapshot-end',
    ]);
    expect(gone.received).toEqual([]);
  });
});

import { beforeEach, describe, expect, it } from '@jest/globals';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { WatchTestNode, type TestWatchConsumer } from './testing/watched-node.js';

const entries = 600;
const narrow = { window: { messagesMax: 16, bytesMax: 1e6 } };
const keyOf = (at: number): string => `r${String(at)}`;
const keys = (consumer: TestWatchConsumer) =>
  consumer.received.filter((one) => one.event === 'change').map((one) => one['id']);
const after = (index: number): string[] =>
  Array.from({ length: entries - index }, (_, at) => keyOf(index + at + 1));

let log: FakeWatchLog;
let node: WatchTestNode;

beforeEach(() => {
  log = new FakeWatchLog(2);
  node = new WatchTestNode(log, narrow, { replays: 3 });
  for (let at = 1; at <= entries; at += 1) log.append(1, { key: keyOf(at), value: { at } });
  log.replayUpTo(1, entries - 10);
});

async function settleUntil(isDone: () => boolean): Promise<void> {
  for (let turn = 0; turn < 500 && !isDone(); turn += 1) await node.settle();
}

const watchFrom = (index: number, answers = true): TestWatchConsumer =>
  node.watch(`m1.aa.1.${String(index)},2.0`, {}, 'prod', answers);

/** Makes the consumer acknowledge all messages so far, and every later one. */
function take(consumer: TestWatchConsumer): void {
  consumer.answers = true;
  consumer.watcher?.answered(consumer.marks.at(-1) as number);
}

describe('watchers whose missed entries are no longer in memory', () => {
  it('replay a few at a time, and only once each', async () => {
    const starts = Array.from({ length: 12 }, (_, at) => at * 7);
    const consumers = starts.map((index) => watchFrom(index));
    await settleUntil(() => consumers.every((one) => keys(one).at(-1) === keyOf(entries)));
    for (const [at, consumer] of consumers.entries()) {
      expect(keys(consumer)).toEqual(after(starts[at] as number));
    }
    expect(log.replays).toBeLessThanOrEqual(starts.length);
  });

  it('share a few replays if they resume together', async () => {
    node = new WatchTestNode(log, {}, { replays: 3 });
    // Nobody can use the cached end of an earlier replay, because the replay takes several reads.
    const starts = Array.from({ length: 100 }, (_, at) => ((at + 1) % 3) * 50);
    const consumers = starts.map((index) => watchFrom(index));
    await settleUntil(() => consumers.every((one) => keys(one).at(-1) === keyOf(entries)));
    log.append(1, { key: 'live', value: {} });
    await node.settle();
    expect(consumers.map(keys)).toEqual(starts.map((index) => [...after(index), 'live']));
    expect(log.replays).toBeLessThanOrEqual(6);
    expect(node.unexpected).toEqual([]);
  });

  it('are not served from the replay of a watcher that selects other changes', async () => {
    node = new WatchTestNode(log, {}, { replays: 1 });
    const consumers = [{ kind: 'tenant' }, {}].map((filter) => node.watch('m1.aa.1.0,2.0', filter));
    await settleUntil(() => keys(consumers[1] as TestWatchConsumer).length === entries);
    expect(consumers.map(keys)).toEqual([[], after(0)]);
    expect(log.replays).toBe(2);
  });

  it('follow their other partitions while they wait for a replay slot', async () => {
    const slow = [0, 1, 2].map((index) => watchFrom(index, false));
    await node.settle();
    const waiting = watchFrom(3);
    log.append(2, { key: 'elsewhere', value: {} });
    await node.settle();
    log.append(2, { key: 'later', value: {} });
    await node.settle();
    expect(keys(waiting)).toEqual(['elsewhere', 'later']);
    for (const one of slow) take(one);
    await settleUntil(() => keys(waiting).includes(keyOf(entries)));
    expect(keys(waiting).slice(2)).toEqual(after(3));
    expect(log.replays).toBeLessThanOrEqual(4);
  });

  it('lose their replay slot if they are idle while others wait, and resume later', async () => {
    const slow = [0, 1, 2].map((index) => watchFrom(index, false));
    await node.settle();
    const waiting = watchFrom(3);
    await node.settle();
    expect(keys(waiting)).toEqual([]);
    node.now += 4_000;
    node.sessions.sweep();
    await settleUntil(() => keys(waiting).includes(keyOf(entries)));
    expect(keys(waiting)).toEqual(after(3));
    for (const one of slow) take(one);
    await settleUntil(() => slow.every((one) => keys(one).includes(keyOf(entries))));
    expect(slow.map((one) => keys(one))).toEqual([after(0), after(1), after(2)]);
  });

  it('release their replay slot when they end', async () => {
    const slow = [0, 1, 2].map((index) => watchFrom(index, false));
    await node.settle();
    const [gone, waiting] = [watchFrom(3), watchFrom(4)];
    await node.settle();
    for (const one of [gone, slow[0]]) node.sessions.close(one?.watcher as never);
    await settleUntil(() => keys(waiting).includes(keyOf(entries)));
    expect(keys(waiting)).toEqual(after(4));
    expect(keys(gone)).toEqual([]);
  });
});

describe('the partitions in which a watcher is behind', () => {
  const appendBurst = (partition: number): void => {
    for (let at = 0; at < entries; at += 1) log.append(partition, { key: `burst${at}`, value: {} });
  };

  /** Acknowledges one window at a time, as a slow consumer does. */
  async function readSlowly(consumer: TestWatchConsumer, count: number): Promise<void> {
    for (let turn = 0; turn < 500 && keys(consumer).length < count; turn += 1) {
      consumer.watcher?.answered(consumer.marks.at(-1) as number);
      await node.settle();
    }
  }

  it.each([
    ['in memory', 0],
    ['replayed', entries - 10],
  ])('take turns beside a burst that is %s', async (_case, replayedUpTo) => {
    log.replayUpTo(1, replayedUpTo);
    const consumer = watchFrom(0, false);
    await node.settle();
    log.append(2, { key: 'quiet', value: {} });
    await node.settle();
    await readSlowly(consumer, entries + 1);
    expect(keys(consumer).indexOf('quiet')).toBeLessThanOrEqual(2 * narrow.window.messagesMax);
    expect(keys(consumer).filter((key) => key !== 'quiet')).toEqual(after(0));
  });

  it('are replayed one after the other, and only once each', async () => {
    appendBurst(2);
    log.replayUpTo(2, entries - 10);
    const consumer = watchFrom(0, false);
    await node.settle();
    await readSlowly(consumer, 2 * entries);
    expect(keys(consumer)).toHaveLength(2 * entries);
    expect(log.replays).toBe(2);
  });
});

describe('the position of a watcher whose filter matches no change', () => {
  it('is reported early after many entries, so that another node still has them', async () => {
    const consumer = node.watch('now', { kind: 'tenant' });
    const positionsAfter = async (count: number): Promise<unknown[]> => {
      for (let at = 0; at < count; at += 1) log.append(2);
      await node.settle();
      node.sessions.sweep();
      return consumer.all('progress', 'position');
    };
    expect(await positionsAfter(2_047)).toEqual([]);
    expect(await positionsAfter(1)).toEqual(['m1.aa.1.600,2.2048']);
    expect(await positionsAfter(1)).toHaveLength(1);
  });
});

describe('the entries that a watcher still needs', () => {
  const appendTo = (partition: number, count: number): void => {
    for (let at = 0; at < count; at += 1) log.append(partition, { key: `n${at}`, value: {} });
  };
  const kept = ({ watcher }: TestWatchConsumer) => log.keptFor(watcher as never);

  it('stay in memory from the moment it falls behind in a partition', async () => {
    const stalled = node.watch('now', {}, 'prod', false);
    appendTo(1, 20);
    await node.settle();
    appendTo(2, 5);
    await node.settle();
    expect(kept(stalled)).toEqual({ 1: entries + 16, 2: 0 });
    take(stalled);
    await node.settle();
    expect(keys(stalled)).toHaveLength(25);
    expect(kept(stalled)).toEqual({});
  });

  it('stay in memory in every partition while it catches up in the first', async () => {
    appendTo(2, 5);
    const stalled = watchFrom(0, false);
    await node.settle();
    expect(kept(stalled)).toEqual({ 1: 0, 2: 0 });
  });

  it('stay in memory while its snapshot is sent, until the watch ends', async () => {
    const stalled = node.watch('snapshot', {}, 'prod', false);
    await node.settle();
    expect(kept(stalled)).toEqual({ 1: entries });
    node.sessions.close(stalled.watcher as never);
    await node.settle();
    expect(kept(stalled)).toEqual({});
  });
});

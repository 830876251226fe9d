import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import type { Entry, SnapshotMeta } from '../core/index.js';
import { ArchiveCorruption, ArchiveGap } from '../storage/archive-port.js';
import { replayLog } from './replay-log.js';

/** A state machine whose state is the list of applied indexes. It accepts entries in any order. */
class ListMachine {
  indexes: number[] = [];

  apply({ index }: Entry) {
    this.indexes.push(index);
  }

  appliedIndex() {
    return asLogIndex(this.indexes.at(-1) ?? 0);
  }

  async restore(_meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>) {
    this.indexes = [];
    for await (const chunk of chunks) this.indexes.push(...chunk);
  }
}

const snapshot = { meta: { index: 2 } as SnapshotMeta, chunks: [Uint8Array.of(1, 2)] };
const through = asLogIndex(4);
const entries = (indexes: number[]) => indexes.map((index) => ({ index }) as Entry);

describe.each(['a synchronous', 'an asynchronous'])('a replay from %s source', (kind) => {
  function setUp(...batches: (number[] | Error)[]) {
    const calls: string[] = [];
    function* readSync(from: number) {
      calls.push(`open at ${from}`);
      try {
        for (const batch of batches) {
          if (batch instanceof Error) throw batch;
          yield entries(batch);
        }
      } finally {
        calls.push('close');
      }
    }
    async function* readAsync(from: number) {
      yield* readSync(from);
    }
    return {
      machine: new ListMachine(),
      calls,
      read: kind === 'a synchronous' ? readSync : readAsync,
    };
  }

  it('applies only the entries between the snapshot and the target index', async () => {
    const { machine, read, calls } = setUp([1], [2, 3], [], [4, 5]);
    const counts: number[] = [];
    const afterBatch = (count: number) => void counts.push(count);
    expect(await replayLog(machine, { snapshot, read, through, afterBatch })).toEqual({ index: 4 });
    expect(machine.indexes).toEqual([1, 2, 3, 4]);
    expect(counts).toEqual([0, 1, 0, 1]);
    expect(calls).toEqual(['open at 3', 'close']);
  });

  it('reads nothing after the target index', async () => {
    const { machine, read } = setUp([1, 2, 3, 4], new ArchiveCorruption());
    expect(await replayLog(machine, { read, through })).toEqual({ index: 4 });
  });

  it('reads nothing if the snapshot is at the target index', async () => {
    const { machine, read, calls } = setUp([3]);
    expect(await replayLog(machine, { snapshot, read, through: asLogIndex(2) })).toBeNull();
    expect(machine.indexes).toEqual([1, 2]);
    expect(calls).toEqual([]);
  });

  it('rejects a snapshot after the target index', async () => {
    const { machine, read } = setUp();
    await expect(replayLog(machine, { snapshot, read, through: asLogIndex(1) })).rejects.toThrow(
      'must not start at index 2',
    );
  });

  it.each([
    ['directly after the snapshot', [[4]], 3],
    ['within a batch', [[3, 5]], 4],
    ['between batches', [[3], [5]], 4],
    ['at the end', [[3]], 4],
    ['in the archive', [[3], new ArchiveGap(asPartitionId(1), through, null)], 4],
  ])('stops before a gap %s', async (_where, batches, missing) => {
    const { machine, read, calls } = setUp(...batches);
    await expect(replayLog(machine, { snapshot, read, through })).rejects.toMatchObject({
      name: 'ReplayGap',
      missing,
    });
    expect(machine.appliedIndex()).toBe(missing - 1);
    expect(calls.at(-1)).toBe('close');
  });

  it.each([{}, { through, mayEndEarly: true }])(
    'accepts any end but no gap with %j',
    async (end) => {
      const { machine, read } = setUp([1], [2]);
      expect(await replayLog(machine, { read, ...end })).toEqual({ index: 2 });
      await expect(replayLog(machine, { read: setUp([4]).read, ...end })).rejects.toThrow(
        'entry 3 is missing',
      );
    },
  );

  it('wraps the errors of the state machine only', async () => {
    const error = new ArchiveCorruption();
    const { machine, read } = setUp([1], error);
    const wrapApplyError = (cause: unknown, { index }: Entry) =>
      new Error(`at ${index}`, { cause });
    await expect(replayLog(machine, { read, wrapApplyError })).rejects.toBe(error);
    const failing = new ListMachine();
    const cause = new Error('unreadable');
    failing.apply = () => {
      throw cause;
    };
    await expect(replayLog(failing, { read })).rejects.toBe(cause);
    await expect(replayLog(failing, { read, wrapApplyError })).rejects.toMatchObject({
      message: 'at 1',
      cause,
    });
  });

  it.each([
    ['afterEntry', [1, 2, 3]],
    ['afterBatch', [2, 3]],
  ])('waits for a promise from %s', async (hook, expected) => {
    const { machine, read } = setUp([1, 2], [3]);
    const seen: number[] = [];
    const pause = async () => {
      await new Promise(setImmediate);
      seen.push(machine.appliedIndex());
    };
    await replayLog(machine, { read, [hook]: pause });
    expect(seen).toEqual(expected);
  });
});

it('replays a synchronous source without waiting between entries or batches', async () => {
  const machine = new ListMachine();
  const replay = replayLog(machine, {
    read: () => [entries([1, 2]), entries([3])],
    afterEntry: () => undefined,
    afterBatch: () => undefined,
  });
  expect(machine.indexes).toEqual([1, 2, 3]);
  await replay;
});

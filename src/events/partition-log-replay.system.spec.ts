import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from '@jest/globals';
import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import {
  AppliedLog,
  appendWorkload,
  partitionsUpTo,
} from '../../test/fixtures/projection/applied-log.js';
import { ReplayedLog } from '../../test/fixtures/projection/replayed-log.js';
import { PartitionLogReplay } from './partition-log-replay.js';
import type { LogReplayDependencies } from './replay-ports.js';

const one = asPartitionId(1);

/**
 * Creates replay ports whose state machines emit a new object for each entry, tracked here by weak
 * references.
 */
function portsOver(log: AppliedLog, beforeRead: (from: number) => Promise<void>) {
  const ports = new ReplayedLog(log).ports();
  const applied: WeakRef<AppliedEntry>[] = [];
  const watched: LogReplayDependencies = {
    ...ports,
    log: {
      read: async (partition, from, bytesMax) => {
        await beforeRead(from);
        return ports.log.read(partition, from, bytesMax);
      },
    },
    machine: (partition, onApplied) =>
      ports.machine(partition, (entry) => {
        const own = { ...entry };
        applied.push(new WeakRef(own));
        onApplied(own);
      }),
  };
  return { ports: watched, alive: () => applied.filter((ref) => ref.deref() !== undefined).length };
}

describe('a replay', () => {
  it('does not retain the entries before its target index', async () => {
    setFlagsFromString('--expose-gc');
    const collectGarbage = runInNewContext('gc') as () => void;
    const log = new AppliedLog(partitionsUpTo(1));
    appendWorkload(log, 5, 2_000);
    const alive: number[] = [];
    const made = portsOver(log, async (from) => {
      if (from % 500 !== 1) return;
      // A weak reference keeps its target alive until the end of the event loop turn that created
      // it.
      await new Promise(setImmediate);
      collectGarbage();
      alive.push(made.alive());
    });
    const replay = await PartitionLogReplay.at(made.ports, one, asLogIndex(1_900));
    expect(replay.index).toBe(1_900);
    expect(alive).toHaveLength(4);
    for (const count of alive) expect(count).toBeLessThan(10);
    const next = await replay.next(3);
    expect(next.map(({ index }) => index)).toEqual([1_901, 1_902, 1_903]);
  });

  it('stops at an index in the middle of a batch, and continues from there', async () => {
    const log = new AppliedLog(partitionsUpTo(1));
    appendWorkload(log, 5, 300);
    const replay = await PartitionLogReplay.at(new ReplayedLog(log).ports(), one, asLogIndex(150));
    expect(replay.state()).toMatchObject({ index: 150, term: 3 });
    expect((await replay.next(200)).map(({ index }) => index).at(-1)).toBe(300);
    expect(await replay.next(200)).toEqual([]);
  });
});

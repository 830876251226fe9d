import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { NO_HORIZON } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { HorizonSearch } from './horizon-search.js';

type Stamp = readonly [time: number, monotonic: number] | 'election';

/** Searches a log with the given timestamps, of which the entries up to `missing` are gone. */
function search(stamps: readonly Stamp[], before: number, { missing = 0, endsAt = 1 } = {}) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  for (const stamp of stamps) {
    if (stamp === 'election') {
      log.elect();
      continue;
    }
    [log.wallOffset, log.now] = [stamp[0] - stamp[1], stamp[1]];
    log.expire();
  }
  const snapshot = { meta: { index: missing } };
  const finder = new HorizonSearch({
    log: { read: async (_: number, from: number) => (from <= missing ? null : log.entries.slice(from - 1, from + 1)) },
    snapshots: { newest: async (_: number, atMost: number) => (atMost >= missing ? snapshot : null) },
    monotonic: () => 0,
  } as never);
  const last = asLogIndex(stamps.length);
  return finder.find({ partition: asPartitionId(1), horizon: NO_HORIZON, last, before, endsAt });
}

const steady = [10, 20, 30, 40, 50].map((time) => [time, time] as const);

describe('the search for a horizon', () => {
  it('finds the last entry before the time', async () => {
    expect(await search(steady, 40)).toEqual({ horizon: { index: 3, at: 30 }, isComplete: true });
    expect((await search(steady, 10)).horizon.index).toBe(0);
    expect((await search(steady, 99)).horizon.index).toBe(5);
  });

  it('stops at a recent entry, even if older timestamps follow', async () => {
    const { horizon } = await search([[10, 0], [90, 1], 'election', [20, 0], [30, 10]], 50);
    expect(horizon).toEqual({ index: 1, at: 10 });
  });

  it('keeps the entries of a new leader whose clock is behind', async () => {
    const { horizon } = await search([[30, 0], 'election', [1, 0], [2, 1]], 50);
    expect(horizon).toEqual({ index: 1, at: 30 });
  });

  it('keeps an entry that is recent by the monotonic clock', async () => {
    const { horizon } = await search([[10, 0], [20, 1_000]], 50);
    expect(horizon.index).toBe(1);
  });

  it('reports that it stopped at its time limit', async () => {
    const found = await search(steady, 99, { endsAt: 0 });
    expect(found).toEqual({ horizon: { index: 2, at: 20 }, isComplete: false });
  });

  it('starts at the oldest available entry, and rejects a time before that entry', async () => {
    expect((await search(steady, 45, { missing: 2 })).horizon.index).toBe(4);
    await expect(search(steady, 15, { missing: 2 })).rejects.toMatchObject({ code: 'POSITION_COMPACTED' });
  });
});

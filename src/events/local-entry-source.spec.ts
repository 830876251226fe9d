import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import {
  AppliedLog,
  appendWorkload,
  partitionsUpTo,
} from '../../test/fixtures/projection/applied-log.js';
import { ReplayedLog } from '../../test/fixtures/projection/replayed-log.js';
import { PositionCompacted, cachedReplaysMax } from '@metad/reads';
import { LocalEntrySource } from './local-entry-source.js';

const one = asPartitionId(1);

/** A log of `count` entries in one partition, fed to a source that keeps `held` in memory. */
function sourceOver(count: number, held: number, bytesMax = 1e9) {
  const log = new AppliedLog(partitionsUpTo(1));
  appendWorkload(log, 5, count);
  const replayed = new ReplayedLog(log);
  const entrySource = new LocalEntrySource(replayed.ports(), {
    entriesMax: held,
    bytesMax,
    entriesMin: held,
  });
  for (let at = 1; at <= count; at += 1) entrySource.applied(log.entryAt(one, asLogIndex(at)), 100);
  return { log, replayed, source: entrySource };
}

async function readAll(
  entrySource: LocalEntrySource,
  after: number,
  each: number,
): Promise<number[]> {
  const indexes: number[] = [];
  for (let cursor = after; ; cursor = indexes.at(-1) ?? cursor) {
    const entries = await entrySource.read(one, asLogIndex(cursor), each);
    if (entries.length === 0) return indexes;
    indexes.push(...entries.map((entry) => entry.index));
  }
}

const upTo = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, at) => from + at);

describe('LocalEntrySource', () => {
  it('returns recent entries from memory, without a replay', async () => {
    const { log, replayed, source } = sourceOver(100, 50);
    const entries = await source.read(one, asLogIndex(90), 5);
    expect(entries).toEqual([91, 92, 93, 94, 95].map((at) => log.entryAt(one, asLogIndex(at))));
    expect(await source.read(one, asLogIndex(100), 5)).toEqual([]);
    expect(replayed.machines).toBe(0);
  });

  it('returns every entry once to a reader that starts at index 0, using one replay', async () => {
    const { replayed, source } = sourceOver(1_000, 50);
    expect(await readAll(source, 0, 64)).toEqual(upTo(1, 1_000));
    expect(replayed.machines).toBe(1);
  });

  it('continues a replay whose reader consumed only part of a batch', async () => {
    const { replayed, source } = sourceOver(1_000, 50);
    const seen: number[] = [];
    for (let cursor = 0; cursor < 1_000; cursor = seen.at(-1) ?? 0) {
      const entries = await source.read(one, asLogIndex(cursor), 128);
      // The reader's window fills before all entries are delivered, so it reads again from where it
      // stopped.
      seen.push(...entries.slice(0, 48).map((entry) => entry.index));
    }
    expect(seen).toEqual(upTo(1, 1_000));
    expect(replayed.machines).toBe(1);
  });

  it('serves as many alternating readers as it caches replays, with one replay each', async () => {
    const { replayed, source } = sourceOver(1_000, 50);
    const cursors = Array.from({ length: cachedReplaysMax }, (_, at) => at * 150);
    for (let round = 0; round < 4; round += 1) {
      for (const [at, cursor] of cursors.entries()) {
        const entries = await source.read(one, asLogIndex(cursor), 32);
        expect(entries[0]?.index).toBe(cursor + 1);
        cursors[at] = entries[Math.min(20, entries.length) - 1]?.index ?? cursor;
      }
    }
    expect(replayed.machines).toBe(cachedReplaysMax);
  });

  it('replays from the newest snapshot at or below the cursor', async () => {
    const { replayed, source } = sourceOver(1_000, 50);
    replayed.snapshotsAt.push(200, 400, 990);
    replayed.first = 350;
    expect(await readAll(source, 500, 64)).toEqual(upTo(501, 1_000));
  });

  it('restores a snapshot once for its records and the entries after it', async () => {
    const { replayed, source } = sourceOver(1_000, 50);
    replayed.snapshotsAt.push(400);
    const state = await source.atSnapshot(one);
    expect(await readAll(source, 400, 64)).toEqual(upTo(401, 1_000));
    expect(replayed.machines).toBe(1);
    expect(() => state.recordsOf(null)).toThrow('must be at index 400');
  });

  it('frees a restored snapshot that is closed', async () => {
    const { replayed, source } = sourceOver(1_000, 50);
    replayed.snapshotsAt.push(400);
    (await source.atSnapshot(one)).close();
    expect(await readAll(source, 400, 64)).toEqual(upTo(401, 1_000));
    expect(replayed.machines).toBe(2);
  });

  it('throws if the entries after a cursor have been compacted', async () => {
    const { replayed, source } = sourceOver(1_000, 50);
    replayed.first = 350;
    await expect(source.read(one, asLogIndex(10), 10)).rejects.toThrow(PositionCompacted);
  });

  it('reports the lowest index after which all entries are available', async () => {
    const { replayed, source } = sourceOver(1_000, 50);
    expect(await source.lowestCursor(one)).toBe(0);
    replayed.first = 350;
    expect(await source.lowestCursor(one)).toBe(950);
    replayed.snapshotsAt.push(200, 400, 990);
    expect(await source.lowestCursor(one)).toBe(400);
    expect(await readAll(source, 400, 64)).toEqual(upTo(401, 1_000));
    await expect(source.read(one, asLogIndex(399), 10)).rejects.toThrow(PositionCompacted);
  });

  it('evicts the oldest entries of the node at the byte limit', async () => {
    const { replayed, source } = sourceOver(100, 1_000, 1_000);
    await source.read(one, asLogIndex(90), 5);
    expect(replayed.machines).toBe(0);
    await source.read(one, asLogIndex(89), 5);
    expect(replayed.machines).toBe(1);
  });

  it('keeps the entries that a reader still needs until the reader leaves', async () => {
    const log = new AppliedLog(partitionsUpTo(1));
    appendWorkload(log, 5, 400);
    const limits = { entriesMax: 1_000, bytesMax: 1e9, entriesMin: 10 };
    const entrySource = new LocalEntrySource(new ReplayedLog(log).ports(), limits);
    const apply = (from: number, to: number): void => {
      for (const at of upTo(from, to)) entrySource.applied(log.entryAt(one, asLogIndex(at)));
    };
    apply(1, 20);
    const reader = { readerType: 'watch' } as const;
    await entrySource.read(one, asLogIndex(16), 1, reader);
    apply(21, 200);
    expect(entrySource.isReplayed(one, asLogIndex(16))).toBe(false);
    entrySource.release(reader);
    apply(201, 400);
    expect(entrySource.isReplayed(one, asLogIndex(380))).toBe(true);
    expect(entrySource.isReplayed(one, asLogIndex(390))).toBe(false);
  });

  it('restarts its buffer after a snapshot has replaced the state', async () => {
    const { log, replayed, source } = sourceOver(100, 50);
    source.restored(one, asLogIndex(500));
    expect(source.head(one)).toBe(500);
    appendWorkload(log, 6, 401);
    source.applied(log.entryAt(one, asLogIndex(501)));
    expect(await readAll(source, 500, 10)).toEqual([501]);
    expect(await readAll(source, 98, 10)).toEqual(upTo(99, 501));
    expect(replayed.machines).toBe(1);
  });

  it('announces a partition once per turn, however much was applied', async () => {
    const { log, source } = sourceOver(10, 50);
    await new Promise(setImmediate);
    const announced: number[] = [];
    const leave = source.onAdvance((partition) => announced.push(partition));
    appendWorkload(log, 6, 3);
    for (const at of [11, 12, 13]) source.applied(log.entryAt(one, asLogIndex(at)));
    await new Promise(setImmediate);
    expect(announced).toEqual([1]);
    leave();
  });

  it('passes every applied entry to the onApplied listeners', () => {
    const { log, source } = sourceOver(10, 50);
    const seen: number[] = [];
    const leave = source.onApplied(({ index }) => seen.push(index));
    appendWorkload(log, 6, 3);
    for (const at of [11, 12]) source.applied(log.entryAt(one, asLogIndex(at)));
    expect(seen).toEqual([11, 12]);
    leave();
    source.applied(log.entryAt(one, asLogIndex(13)));
    expect(seen).toEqual([11, 12]);
  });
});

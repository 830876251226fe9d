import { describe, expect, it, jest } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import {
  AppliedLog,
  assigned,
  partitionsUpTo,
} from '../../test/fixtures/projection/applied-log.js';
import { ReplayedLog } from '../../test/fixtures/projection/replayed-log.js';
import type { LogReader } from '@metad/reads';
import { trackedErasuresMax } from './horizon-tracker.js';
import { LocalEntrySource } from './local-entry-source.js';

const one = asPartitionId(1);
const watch: LogReader = { readerType: 'watch' };

/** Creates a source with ten changes, of which `held` stay in memory. */
function createSource(held = 100) {
  const log = new AppliedLog(partitionsUpTo(1));
  const replayed = new ReplayedLog(log);
  let horizon = { index: 0, at: 0 };
  const ports = { ...replayed.ports(), horizon: () => horizon };
  const entrySource = new LocalEntrySource(ports, {
    entriesMax: held,
    bytesMax: 1e9,
    entriesMin: held,
  });
  const change = () =>
    entrySource.applied(log.append(one, assigned('acme', `r${log.head(one)}`, 'n1')));
  const trim = (index = log.head(one) + 1) => {
    horizon = { index, at: 5_000 };
    entrySource.applied(Object.assign(log.append(one), { command: null }));
  };
  const erase = (now = false) => {
    if (now) horizon = { index: log.head(one) + 1, at: 5_000 };
    const erased = { namespace: 'prod' };
    entrySource.applied(Object.assign(log.append(one), { command: null, erased }));
  };
  const read = async (after: number, reader?: LogReader) =>
    (await entrySource.read(one, asLogIndex(after), 100, reader)).map(({ index }) => index);
  for (let count = 0; count < 10; count += 1) change();
  return { source: entrySource, ports, replayed, change, trim, erase, read };
}

describe('the entry source with a retention horizon', () => {
  it('rejects a position before the horizon although the entries exist', async () => {
    const { source, trim, read } = createSource();
    trim(8);
    for (const reader of [watch, { readerType: 'rebuild' } as const, undefined]) {
      await expect(read(7, reader)).rejects.toMatchObject({ horizon: { index: 8, at: 5_000 } });
      expect(await read(8, reader)).toEqual([9, 10, 11]);
    }
    expect(await source.lowestCursor(one)).toBe(8);
    expect(source.newest(100, () => true).map(({ index }) => index)).toEqual([11, 10, 9]);
  });

  it('finds the lowest position without asking for trimmed entries', async () => {
    const { source, ports, trim } = createSource(2);
    trim(10);
    jest.spyOn(ports.log, 'read').mockRejectedValue(new Error('a peer does not answer'));
    expect(await source.lowestCursor(one)).toBe(10);
  });

  it('serves the readers of the node itself while the entries exist', async () => {
    const { replayed, trim, read } = createSource(2);
    trim();
    const readers = [{ readerType: 'tables' }, { ...watch, mayReadBeforeHorizon: true }] as const;
    for (const reader of readers) expect(await read(7, reader)).toEqual([8, 9, 10, 11]);
    replayed.first = 12;
    await expect(read(2, readers[0])).rejects.toMatchObject({ horizon: { index: 11 } });
  });

  it('takes a client that has missed no event to the horizon', async () => {
    const { change, trim, read } = createSource();
    trim();
    trim();
    change();
    expect(await read(10, watch)).toEqual([12]);
    expect(await read(12, watch)).toEqual([13]);
    await expect(read(9, watch)).rejects.toThrow('compacted');
    await expect(read(10, { readerType: 'rebuild' })).rejects.toThrow('compacted');
    trim();
    await expect(read(12, watch)).rejects.toThrow('compacted');
  });

  it('gives such a client the erasures before the horizon, each once', async () => {
    const { source, trim, erase } = createSource();
    const readErasures = async (after: number) =>
      (await source.read(one, asLogIndex(after), 100, watch)).map(({ index, erased }) => [
        index,
        erased !== undefined,
      ]);
    erase();
    trim();
    expect(await readErasures(10)).toEqual([
      [11, true],
      [12, false],
    ]);
    erase(true);
    expect(await readErasures(10)).toEqual([
      [11, true],
      [13, true],
    ]);
    expect(await readErasures(11)).toEqual([[13, true]]);
  });

  it('rejects a position before an erasure that it has forgotten', async () => {
    const { trim, erase, read } = createSource();
    for (let count = 0; count <= trackedErasuresMax; count += 1) erase();
    trim();
    await expect(read(10, watch)).rejects.toThrow('compacted');
    expect(await read(11, watch)).toEqual(Array.from({ length: 100 }, (_, at) => 12 + at));
  });

  it('assumes that the entries in an installed snapshot had events', async () => {
    const { source, trim, read } = createSource();
    trim();
    source.restored(one, asLogIndex(11));
    trim();
    await expect(read(10, watch)).rejects.toThrow('compacted');
    expect(await read(11, watch)).toEqual([12]);
  });

  it('starts a rebuild at the horizon before the base is written', async () => {
    const { source, replayed, trim } = createSource();
    replayed.snapshotsAt.push(3);
    trim(8);
    for (const state of [await source.atOldestSnapshot(one), await source.atSnapshot(one)]) {
      expect(state?.index).toBe(8);
      expect([...(state?.records ?? [])]).toHaveLength(8);
    }
  });
});

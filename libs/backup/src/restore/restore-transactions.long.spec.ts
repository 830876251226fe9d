import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { openArchive, replayLog } from '@metad/raft';
import { MemorySnapshotStore, SimulatedDisk } from '@metad/raft/testing';
import { abortPart, PartitionStateMachine } from '@metad/state-machine';
import { makeBackup } from '../create/make-backup.js';
import { allRestorableTimeRanges } from '../manifest.js';
import { findBackedUpLogRange } from '../read/history.js';
import { openBackupStores } from '../read/stores.js';
import { verifyBackup } from '../read/verify-backup.js';
import { describeRestoreLosses } from '../recovery/restore-losses.js';
import { TransactingCluster } from '../testing/transacting-cluster.js';
import { ClusterRestorer } from './cluster-restorer.js';
import { retryWithoutOverruledDecisions } from './overruled-decisions.js';

const directory = '/backup';
const USERS = [1, 2, 3];
const KEEP = { keepsPartialTransactions: true };
let cluster: TransactingCluster;
let disk: SimulatedDisk;
/** The number of notes that each transaction creates. Their name is its command id. */
let sizes: Map<string, number>;

beforeAll(loadKeyHashFunction);
beforeEach(() => {
  cluster = new TransactingCluster();
  disk = new SimulatedDisk({ clock: cluster.clock, seed: 1 });
  sizes = new Map();
});

const put = (name, fields = {}) => ({ command: 'PutNote', data: { name, ...fields } });

function begin(...partitions) {
  const id = randomUUID();
  sizes.set(id, partitions.length);
  return cluster.transact(Object.fromEntries(partitions.map((one) => [one, put(id)])), id);
}

function advance(transaction, entries) {
  for (let count = 0; count < entries; count += 1) transaction.next();
  return transaction;
}

/** Runs transactions to their end, taking turns. */
function finish(...transactions) {
  while (transactions.filter((one) => !one.next().done).length > 0);
}

const backUp = (options = {}) =>
  makeBackup({ directory, source: cluster, clock: cluster.clock, fileSystem: disk, ...options });
const verify = () =>
  verifyBackup(directory, { fileSystem: disk, clock: cluster.clock, withReplay: true });

/** Restores in memory, and replays the restored logs. */
function restore(manifest, options = {}) {
  const { clock } = cluster;
  return retryWithoutOverruledDecisions(async (overruled) => {
    const fileSystem = new SimulatedDisk({ clock, seed: 1 });
    const archive = openArchive({ directory: '/n1', clock, retention: 'keep', fileSystem });
    const to = { archive, snapshots: new MemorySnapshotStore() };
    const from = openBackupStores({ directory, manifest }, clock, disk);
    const program = { registry: BUILT_IN_KINDS, fingerprint: {} };
    const defaults = { moment: null, cluster: null, expected: [], program, onReplayed() {} };
    const settings = { ...defaults, overruled, ...options };
    const restorer = new ClusterRestorer(
      manifest,
      { from, to, users: to },
      { n1: 'd2' },
      settings,
      clock.now(),
    );
    const { forks } = await restorer.run();
    const machines = [];
    for (const partition of USERS) {
      const machine = new PartitionStateMachine({ partition, registry: BUILT_IN_KINDS, sink() {} });
      const through = restorer.begun.get(partition).index;
      const meta = to.snapshots.newestUpTo(partition, through - 1)?.meta;
      const snapshot = meta && { meta, chunks: to.snapshots.read(partition, meta.index) };
      const read = (first) => archive.read(partition, first);
      await replayLog(machine, { snapshot, read, through: through - 1 });
      expect(machine.transactions.openPartCount).toBe(0);
      await replayLog(machine, { read, through });
      machines.push(machine);
    }
    const all = (kind) => machines.flatMap(({ records }) => [...records.records(kind)]);
    const count = (id) => all('note').filter(({ key }) => key === id).length;
    const present = [...sizes.keys()].filter((id) => count(id) > 0);
    const partial = present.filter((id) => count(id) !== sizes.get(id));
    return { all, present, partial, archive, notes: restorer.notes, ...forks.at(-1) };
  });
}

/** Returns a manifest whose user partitions end at the given indexes. */
const endingAt = (manifest, ends) => ({
  ...manifest,
  partitions: manifest.partitions.map((one, at) => ({ ...one, last: ends[at - 1] ?? one.last })),
});

const allCuts = () =>
  USERS.reduce(
    (cuts, one) =>
      cuts.flatMap((cut) => cluster.log(one).entries.map(({ index }) => [...cut, index])),
    [[]],
  );

async function expectListedTimesToRestore(manifest) {
  const moments = allRestorableTimeRanges(manifest).flatMap(({ from, until }) => {
    const [first, last] = [from, until].map(Date.parse);
    const times = cluster.logs.flatMap(({ entries }) =>
      entries.map(({ data }) => data.readDoubleLE(4)),
    );
    return [first, last, ...times.filter((time) => first < time && time < last)];
  });
  expect(moments).not.toEqual([]);
  for (const moment of new Set([null, ...moments]))
    expect({ moment, ...(await restore(manifest, { moment })) }).toMatchObject({
      moment,
      partial: [],
    });
}

describe('a restore of logs that end anywhere', () => {
  it('keeps each transaction whole or not at all, and drops no more than it must', async () => {
    finish(advance(begin(1, 2, 3), 2), begin(2, 3));
    const manifest = await backUp();
    const results = [];
    for (const cut of allCuts()) {
      const { partial, lastIndexes, notes } = await restore(endingAt(manifest, cut));
      const ends = lastIndexes.slice(1);
      expect({ cut, partial }).toEqual({ cut, partial: [] });
      expect(notes).toHaveLength(cut.filter((last, at) => ends[at] < last).length);
      results.push({ cut, ends });
    }
    const isWithin = (a, b) => a.every((index, at) => index <= b[at]);
    for (const { cut, ends } of results)
      expect(results.filter((one) => isWithin(one.ends, cut) && !isWithin(one.ends, ends))).toEqual(
        [],
      );
    expect((await restore(manifest)).present).toHaveLength(2);
  });

  it('follows a loss through all partitions, and says what each one loses', async () => {
    finish(begin(1, 2));
    finish(begin(2, 3));
    const { present, notes } = await restore(endingAt(await backUp(), [1]));
    expect(present).toEqual([]);
    expect(notes).toEqual([
      'partition 2 loses its last 4 log entries, from 1970-01-01T00:16:41.090Z on, because partition 1 lacks part of a transaction',
      expect.stringMatching(/^partition 3 loses its last log entry, .* partition 2 lacks/),
    ]);
  });

  it('commits a decided part before it renews fences, and forks before its own entries', async () => {
    const lock = { group: 'g', name: 'l', owner: 'ann', ttlMs: 10_000 };
    advance(cluster.transact({ 1: put('a'), 2: { command: '_AcquireLock', data: lock } }), 3);
    const { all, lastIndexes, markerIndexes } = await restore(await backUp());
    expect(all('_lock')[0].ownership.fence).toBeGreaterThan(cluster.now * 1_000);
    expect(lastIndexes).toEqual([2, 3, 2, 1]);
    expect(markerIndexes).toEqual([3, 4, 4, 2]);
  });

  it('does not take an entry of another term for a needed one', async () => {
    const stale = new TransactingCluster();
    for (const partition of [2, 2]) stale.append(partition, 'resolve', abortPart(99));
    cluster.log(2).term = 2;
    finish(begin(1, 2));
    cluster.logs[2] = stale.log(2);
    expect(await restore(await backUp())).toMatchObject({ present: [], lastIndexes: [2, 2, 3, 1] });
  });

  it.each([false, true])(
    "drops a deposed leader's decision (abort in a snapshot: %s)",
    async (trims) => {
      advance(begin(1, 2, 3), 4);
      cluster.append(2, 'resolve', abortPart(2));
      if (trims) await cluster.trim(2);
      expect(await restore(await backUp())).toMatchObject({
        present: [],
        lastIndexes: [2, 2, 3, 2],
      });
    },
  );

  it('is refused, as by a verification, if a starting snapshot has part of a lost transaction', async () => {
    finish(begin(1, 2));
    await cluster.trim(2);
    cluster.log(1).entries.length = 2;
    const manifest = await backUp();
    await expect(restore(manifest)).rejects.toThrow(/entry 3 of partition 1.*--keep-partial/);
    await expect(verify()).rejects.toThrow(/the latest state can be restored only with --keep/);
    expect((await restore(manifest, KEEP)).notes).toEqual([
      expect.stringMatching(/ids are unknown/),
    ]);
  });

  it.each([
    [4, false, /^$/],
    [2, false, /shortens these logs:, +partition 2 loses its last log entry/],
    [2, true, /only with --keep-partial-transactions/],
  ])(
    'is predicted by a recovery (%d entries of the home, trimmed: %s)',
    async (length, trims, text) => {
      finish(begin(1, 2));
      if (trims) await cluster.trim(2);
      cluster.log(1).entries.length = length;
      const directory = mkdtempSync(join(tmpdir(), 'metad-rescue-'));
      const manifest = await backUp({ directory, fileSystem: undefined });
      const lines = await describeRestoreLosses({ directory, manifest }, cluster.clock);
      rmSync(directory, { recursive: true });
      expect(lines.join()).toMatch(text);
    },
  );
});

describe('--keep-partial-transactions', () => {
  it('shortens no log, and lists exactly the partial transactions', async () => {
    finish(begin(1, 2), begin(2, 3));
    await cluster.requestSnapshot(2);
    const manifest = await backUp();
    for (const cut of allCuts()) {
      const { partial, notes, lastIndexes } = await restore(endingAt(manifest, cut), KEEP);
      expect(lastIndexes.slice(1)).toEqual(cut);
      const listed = [...sizes.keys()].filter((id) => notes.join().includes(id));
      expect({ cut, listed }).toEqual({ cut, listed: partial });
    }
  });
});

describe('the claims of unique values', () => {
  it.each([{}, KEEP])('equal the values of the restored records with %j', async (options) => {
    const email = 'bob@example.org';
    finish(cluster.transact({ 3: put('a', { email }) }));
    const first = cluster.logs.map(({ entries }) => entries.length).slice(1);
    finish(cluster.transact({ 3: put('a') }));
    finish(cluster.transact({ 2: put('b', { email }) }));
    expect(first).toEqual([3, 1, 4]); // The claim is in a lower partition than either home.
    const manifest = await backUp();
    const counts = new Set();
    for (const cut of allCuts().filter(([, second, third]) => second % 2 && third % 2)) {
      const { all, notes } = await restore(endingAt(manifest, cut), options);
      const count = all('note').filter(({ value }) => value.email).length;
      expect({ cut, claims: all('_unique').length }).toEqual({ cut, claims: Math.min(count, 1) });
      expect(/b and a of kind note .* same email/.test(notes.join())).toBe(count === 2);
      counts.add(count);
    }
    expect(counts.size).toBe(options === KEEP ? 3 : 2);
  });
});

describe('every time that a backup lists restores whole transactions', () => {
  it.each([-65, 65])('with --keep, when a clock is off by %d ms', async (skewMs) => {
    cluster.log(2).skewMs = skewMs;
    let manifest;
    for (let round = 0; round < 3; round += 1) {
      const open = advance(begin(1, 2, 3), 3 + round);
      finish(begin(2, 3));
      manifest = await backUp({ keepMs: 100 });
      finish(open);
    }
    expect(findBackedUpLogRange(manifest, 2).after).toBeGreaterThan(0);
    await expectListedTimesToRestore(await verify());
  });

  it('when a starting snapshot depends on entries with later timestamps', async () => {
    cluster.log(2).skewMs = cluster.log(3).skewMs = 500;
    finish(begin(2, 3));
    finish(begin(1, 2));
    await cluster.trim(1);
    await expectListedTimesToRestore(await backUp());
  });

  it('when a starting snapshot is newer than the marks of other partitions', async () => {
    cluster.log(3).skewMs = -500;
    cluster.onMark = async (partition) => {
      if (partition !== 3 || sizes.size > 0) return;
      finish(begin(1, 3));
      await cluster.trim(3);
    };
    await expectListedTimesToRestore(await backUp());
  });

  it.each([0, -500])('with gaps, when a clock is off by %d ms', async (skewMs) => {
    finish(begin(1, 2));
    cluster.now += 1_000;
    const [before] = allRestorableTimeRanges(await backUp());
    cluster.log(2).skewMs = skewMs;
    finish(begin(1, 2));
    for (const partition of [1, 2]) await cluster.trim(partition);
    const ranges = allRestorableTimeRanges(await backUp());
    expect(ranges).toHaveLength(2);
    expect(ranges[0].until === before.until).toBe(skewMs === 0);
    expect(allRestorableTimeRanges(await backUp())).toEqual(ranges);
    await expectListedTimesToRestore(await verify());
  });

  it('because a run fails if every pass adds a starting snapshot', async () => {
    const before = await backUp();
    cluster.onMark = async (partition) => {
      if (partition !== 3) return;
      finish(begin(1, 3));
      await cluster.trim(3);
    };
    await expect(backUp()).rejects.toMatchObject({ code: 'BACKUP_INCOMPLETE' });
    expect(await verify()).toEqual(before);
  });
});

it('copies and checks transactions of a feature level that this release does not support', async () => {
  finish(begin(1, 2));
  await cluster.trim(2);
  for (const { data } of cluster.log(1).entries) data[2] = 99;
  const manifest = await backUp();
  expect(await verifyBackup(directory, { fileSystem: disk, clock: cluster.clock })).toEqual(
    manifest,
  );
});

describe('a backup of a restored cluster', () => {
  /** Replaces the cluster with one that has the restored logs. */
  async function continueFrom({ archive }) {
    const { now } = cluster;
    cluster = Object.assign(new TransactingCluster(), { now: now + 1_000 });
    disk = new SimulatedDisk({ clock: cluster.clock, seed: 1 });
    for (const [partition, log] of cluster.logs.entries()) {
      const read = (from) => archive.read(partition, from);
      const afterEntry = (entry) =>
        void log.entries.push({ ...entry, data: Buffer.from(entry.data) });
      log.term = (await replayLog(log.machine, { read, afterEntry })).term + 1;
    }
  }

  it.each([false, true])(
    'ignores the unmet needs of the former incarnation (in a snapshot: %s)',
    async (trims) => {
      finish(begin(1, 2));
      const former = cluster;
      await continueFrom(await restore(endingAt(await backUp(), [1]), KEEP));
      if (trims) {
        await former.trim(2);
        cluster.snapshots = former.snapshots;
        cluster.log(2).horizon = former.log(2).horizon;
      }
      finish(begin(1, 2));
      expect(await restore(await backUp())).toMatchObject({
        present: [...sizes.keys()],
        notes: [],
      });
      await verify();
    },
  );

  it.each([false, true])(
    'takes the earlier restore from all logs or none (in a snapshot: %s)',
    async (trims) => {
      advance(begin(1, 2), 3);
      cluster.log(2).skewMs = 500;
      advance(begin(2, 3), 1);
      await continueFrom(await restore(await backUp()));
      if (trims) await cluster.trim(1);
      await expectListedTimesToRestore(await backUp());
    },
  );
});

/**
 * Gives the same random input to the reader in `libs/backup/src/migrate/source` and to the code of
 * release 0.1, and compares the results. METAD_READER_ROUNDS sets the number of seeds.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { applyEntry } from '@metad/backup/migrate/source/state/apply-entry.js';
import {
  formatAddress,
  PartitionState,
} from '@metad/backup/migrate/source/state/partition-state.js';
import { restorePartitionState } from '@metad/backup/migrate/source/state/restore-partition-state.js';
import {
  applySystemEntry,
  restoreSystemState,
} from '@metad/backup/migrate/source/state/system-state.js';
import { readStamps } from '@metad/backup/migrate/source/storage/directory-stamp.js';
import { LogFolder } from '@metad/backup/migrate/source/storage/log-folder.js';
import { LogRecovery } from '@metad/backup/migrate/source/storage/log-recovery.js';
import { readSnapshotFile } from '@metad/backup/migrate/source/storage/snapshot-file.js';
import { systemClock as clock } from '@metad/wire';
import { encodeEntry, randomLog } from '../../../fixtures/first-release-log.js';
import { describeWith } from '../../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  firstRelease,
  missingHistory,
} from '../../../fixtures/releases.js';
import { testSeed } from '../../../fixtures/share.js';

const rounds = Number(process.env['METAD_READER_ROUNDS'] ?? 1);
const seeds = Array.from({ length: rounds }, (_, round) => testSeed + round);
const conf = {
  voters: ['n1', 'n2'],
  votersOutgoing: [],
  learners: ['n3'],
  learnersNext: [],
  autoLeave: false,
};

const RELEASE_MODULES = [
  'src/decide/partition-machine.js',
  'src/decide/system/system-machine.js',
  'src/kinds/index.js',
  'libs/raft/src/storage/disk/real-file-system.js',
  'libs/raft/src/storage/log/open-node-log.js',
  'libs/raft/src/storage/snapshots/file-snapshot-store.js',
  'libs/raft/src/storage/snapshots/snapshot-file.js',
];

let release;
let directory: string;

/** Compares the JSON of two values. Jest's slow comparison runs only to show a difference. */
function expectSame(actual: unknown, expected: unknown): void {
  const [left, right] = JSON.parse(JSON.stringify([actual, expected]));
  if (!isDeepStrictEqual(left, right)) expect(left).toStrictEqual(right);
}

/** Lets release 0.1 write a snapshot file, and reads that file. */
async function takeSnapshot(machine, { index, term }) {
  const image = machine.capture();
  await release.openSnapshotStore({ directory }).write(1, { index, term, conf }, image.chunks());
  image.release();
  const path = join(directory, 'snapshots', release.snapshotName(1, index));
  return readSnapshotFile({ path, partition: 1, index });
}

const byAddress = (records) =>
  Object.fromEntries([...records].map((record) => [formatAddress(record), record]));

function expectSameState(state: PartitionState, machine): void {
  const { records, remembered, settings } = machine.state;
  expectSame([state.settings, state.horizon], [settings, remembered.horizon]);
  expectSame(byAddress(state.records()), byAddress(records.records()));
  const commands = Array.from({ length: remembered.size }, (_, at) => ({
    ...remembered.find(remembered.rows.commandIdOf(remembered.first + at)),
    bytes: undefined,
  }));
  expectSame([...state.rememberedCommands()], commands);
}

/** Returns the event types and the rejecting rules that occurred. */
async function compareReplays({ snapshotEvery, ...options }): Promise<string[]> {
  let applied;
  const sink = (entry) => void (applied = entry);
  const machine = new release.PartitionMachine({ partition: 1, registry: release.KINDS, sink });
  let state = new PartitionState();
  const seen = new Set<string>();
  for (const entry of randomLog(options)) {
    const results = [machine.apply(entry, undefined) ?? []].flat();
    const {
      type: _type,
      settings: _settings,
      commands,
      renewed,
      ...effect
    } = applyEntry(state, entry);
    expectSame({ partition: 1, ...effect }, applied);
    expectSame(
      commands.map(({ duplicate, outcome }) => ({ duplicate, outcome })),
      results,
    );
    expectSame(
      renewed,
      renewed.map(({ kind, namespace, key }) => machine.records.get(kind, namespace, key)),
    );
    for (const { type } of effect.changes) seen.add(type);
    for (const { outcome, duplicate } of commands) {
      if (!outcome.accepted) seen.add(outcome.rejection.rule);
      if (duplicate) seen.add(outcome.brief ? 'brief duplicate' : 'full duplicate');
    }
    if (entry.index % snapshotEvery !== 0) continue;
    expectSameState(state, machine);
    state = restorePartitionState(await takeSnapshot(machine, entry));
    expectSameState(state, machine);
  }
  return [...seen];
}

/** Opens a log with release 0.1. Segments are small, and syncs are skipped for speed. */
function openLog(path: string) {
  const { realFileSystem } = release;
  const fileSystem = {
    ...realFileSystem,
    async syncDirectory() {},
    open(name, mode) {
      const file = realFileSystem.open(name, mode);
      const allocate = async (bytes) => file.truncate(bytes);
      return Object.assign(file, { allocate, async sync() {}, syncBlocking() {} });
    },
  };
  const options = { cluster: 'c', node: 'n1', clock, fileSystem, segmentBytes: 8192 };
  return release.openNodeLog({ ...options, directory: path });
}

/** Appends, overwrites and compacts. Partition 0 is nearly idle, so its entries get moved. */
async function writeRandomly(log, random): Promise<void> {
  for (const partition of [0, 1, 2]) {
    if (!log.recovered().some((each) => each.partition === partition)) {
      log.create(partition, { index: 0, term: 0, conf });
    }
    if (log.damageOf(partition) !== null && random.below(4) > 0) {
      await log.heal(partition, { ...log.partition(partition).hardState, vote: null });
    }
  }
  for (let step = random.below(150); step >= 0; step -= 1) {
    const partition = random.below(15) === 0 ? 0 : 1 + random.below(2);
    const stored = log.partition(partition);
    let term = log.lastTerm(partition) + 1;
    const isInstall = random.below(40) === 0;
    const snapshot = isInstall ? { index: stored.lastIndex() + 100, term, conf } : null;
    const committed = Math.max(stored.hardState.commit, stored.snapshot().index);
    const commit = snapshot?.index ?? Math.max(committed, stored.lastIndex() - random.below(3));
    const entries = Array.from({ length: 1 + random.below(4) }, (_, at) => ({
      index: commit + 1 + at,
      term: (term += random.below(2)),
      kind: 'command',
      data: Buffer.alloc(random.below(200), step),
      change: null,
    }));
    const hardState = { term, vote: 'n2', commit };
    await log.append([{ partition, snapshot, entries, hardState }], true);
    if (partition > 0 && commit > stored.snapshot().index && random.below(8) === 0) {
      log.compact(partition, { index: commit, term: stored.termAt(commit), conf }, commit);
    }
  }
}

const logFolderOf = (path: string) => new LogFolder(join(path, 'log'), readStamps(path)[0].salt);

function damageRandomly(path: string, random): void {
  const logFolder = logFolderOf(path);
  const segments = logFolder.listSegments();
  const file = logFolder.pathOf(segments.at(-1 - random.below(1 + random.below(segments.length))));
  const bytes = readFileSync(file);
  const end = bytes.subarray(0, 8192).findLastIndex((byte) => byte !== 0) + 1;
  const at = Math.max(0, end - random.below(random.below(2) === 0 ? 400 : end + 1));
  const choice = random.below(8);
  if (choice === 0 && segments.length > 1) return rmSync(file);
  if (choice === 1) return writeFileSync(file, bytes.subarray(0, at));
  if (choice === 2) bytes.fill(0, at);
  else if (choice === 3) bytes.fill(0, at, end);
  else bytes[at] ^= 0xff;
  writeFileSync(file, bytes);
}

/** Recovers a log with the reader and then with release 0.1, whose open log is returned. */
async function compareRecoveries(path: string) {
  const format = ({ index, term, kind, data }) =>
    `${index} ${term} ${kind} ${Buffer.from(data).toString('base64')}`;
  const logFolder = logFolderOf(path);
  const recovery = new LogRecovery(logFolder);
  recovery.run(logFolder.listSegments());
  const actual = [...recovery.logs]
    .filter(([, log]) => log.hasCheckpoint)
    .sort(([a], [b]) => a - b)
    .map(([partition, log]) => ({
      partition,
      reason: log.damage,
      bounds: [log.firstIndex, log.lastIndex, log.lastTerm, log.commitIndex, log.snapshot.index],
      entries: [...log.read(log.firstIndex, log.lastIndex)].flat().map(format),
    }));
  logFolder.close();
  const log = await openLog(path);
  const expected = log.recovered().map(({ partition, reason, hardState, snapshot }) => {
    const stored = log.partition(partition);
    const [first, last] = [stored.firstIndex(), stored.lastIndex()];
    const entries = last < first ? [] : stored.entries(first, last + 1, Infinity).map(format);
    const bounds = [first, last, stored.lastTerm(), hardState.commit, snapshot.index];
    return { partition, reason, bounds, entries };
  });
  const { findings, segments, unattributed } = log.report();
  expectSame([recovery.findings, recovery.segments.length, actual], [findings, segments, expected]);
  expectSame(
    recovery.hasUnattributedLoss || actual.length < recovery.logs.size,
    unattributed !== null,
  );
  return log;
}

describeWith(missingHistory(firstRelease.commit), 'the reader, compared with release 0.1,', () => {
  beforeAll(async () => {
    const { root } = await buildRelease(firstRelease.commit);
    for (const path of RELEASE_MODULES) {
      release = { ...release, ...(await import(join(root, 'dist', path))) };
    }
  }, buildTimeoutMs);
  beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'metad-reader-'))));
  afterEach(() => rmSync(directory, { recursive: true }));

  describe.each(seeds)('with seed %i', (seed) => {
    it('decides commands and restores snapshots under small limits', async () => {
      const options = { seed, length: 10_000, pauseMs: 200, snapshotEvery: 500 };
      const seen = await compareReplays({ ...options, withSettings: true });
      const retries = [
        'brief duplicate',
        'full duplicate',
        'command-id-once',
        'command-id-horizon',
      ];
      const others = ['OwnershipExpired', 'InstanceExpired', 'ShardSplit', 'record-bytes'];
      expect(seen).toEqual(expect.arrayContaining([...retries, ...others]));
    });

    it('recovers intact, damaged and repaired logs', async () => {
      const random = seededRandom(seed);
      const [path, copy] = [join(directory, 'node'), join(directory, 'copy')];
      const findings: string[] = [];
      for (let start = 0; start < 12; start += 1) {
        const log = await (start === 0 ? openLog(path) : compareRecoveries(path));
        await writeRandomly(log, random);
        await log.close();
        for (let attempt = 0; attempt < 8; attempt += 1) {
          cpSync(path, copy, { recursive: true });
          for (let faults = random.below(2); faults >= 0; faults -= 1) damageRandomly(copy, random);
          const damaged = await compareRecoveries(copy);
          findings.push(...damaged.report().findings);
          await damaged.close();
          rmSync(copy, { recursive: true });
        }
        if (start % 4 === 3) damageRandomly(path, random);
      }
      expect(findings.length).toBeGreaterThan(10);
    });
  });

  it('decides commands and restores snapshots under the default limits', async () => {
    const options = { seed: testSeed, length: 4_000 * rounds, snapshotEvery: 2_000 * rounds };
    expect(await compareReplays({ ...options, pauseMs: 200 })).toContain('full duplicate');
  });

  it('replays and restores partition 0', async () => {
    const machine = new release.SystemMachine(() => undefined);
    const init = {
      type: 'InitCluster',
      clusterId: 'c',
      members: ['n2', 'n10'],
      map: { format: 1 },
    };
    const register = (node, identity) => ({ type: 'RegisterNode', node, identity });
    const commands = [
      register('n2', 'early'),
      { ...init, incarnation: 'a', featureLevel: 2 },
      register('n2', 'first'),
      { ...init, incarnation: 'b' },
      register('n2', 'second'),
      register('constructor', 'other'),
    ];
    let state = null;
    for (const [at, command] of commands.entries()) {
      const data = encodeEntry('system', { time: at, level: 2 }, command);
      const entry = { index: at + 1, term: 1, kind: 'command' as const, data };
      machine.apply(entry, undefined);
      state = applySystemEntry(state, entry);
      expectSame(state, machine.state());
      expectSame(restoreSystemState(await takeSnapshot(machine, entry)), state);
    }
  });
});

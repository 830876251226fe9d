import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { asLogIndex, asLogTime, asPartitionId, asRaftTerm, type Clock } from '@metad/foundation';
import { ActiveKinds, BUILT_IN_KINDS, convertRecord, diffAppliedKinds } from '@metad/kinds/rules';
import type { Entry } from '@metad/raft';
import {
  decideKindCommand,
  decodeStateMachineEntry,
  encodeJsonLogEntry,
  findConstraintViolations,
  findOutdatedRecords,
  type KindDeclarationCommand,
  type SystemCommand,
} from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import type { BackupSource } from '@metad/backup/create/backup-source.js';
import { makeBackup } from '@metad/backup/create/make-backup.js';
import { createSinglePartitionDriver } from '../../../../src/consensus/testing/create-single-partition-driver.js';
import { loadRestoredNode } from '@metad/backup/testing/restored-node.js';
import { restoreDataDirectoryFromBackup } from '@metad/backup/restore/restore.js';

let folder: string;
let made = 0;

beforeAll(async () => {
  await loadKeyHashFunction();
  folder = mkdtempSync(join(tmpdir(), 'metad-restored-kinds-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

const newFolder = () => join(folder, `${(made += 1)}`);
const start = 1_000_000;
const stepMs = 10;

/** Partition 0 and two user partitions. The clock of each leader has its own offset. */
class SkewedCluster {
  readonly users = [1, 2].map(() => new StateMachineHarness(BUILT_IN_KINDS));
  readonly system: Entry[] = [];
  kinds = ActiveKinds.only(BUILT_IN_KINDS);
  now = start;

  constructor(private readonly offsets: readonly number[]) {
    const began = { partitions: 2, disks: { n1: 'd1' } };
    this.propose({ type: 'InitCluster', clusterId: 'c1', incarnation: 'i1', began });
    this.now += 1_000;
  }

  change(command: KindDeclarationCommand): void {
    this.commit(diffAppliedKinds(this.kinds, decideKindCommand(this.kinds, command)));
  }

  commit(step): void {
    this.propose({ type: 'ChangeKinds', from: this.kinds.generation, step });
    this.kinds = this.kinds.after(JSON.stringify(step));
  }

  send(partition: number, command: string, data: Record<string, unknown>): void {
    const log = this.propagate(partition);
    this.tick(partition);
    expect(log.send(command, data).outcome).toMatchObject({ accepted: true });
  }

  /** Sends a command that takes claims or probes targets, all of which are in the same partition. */
  async transact(partition: number, command: string, data: Record<string, unknown>) {
    const log = this.propagate(partition);
    this.tick(partition);
    const request = { commandId: log.freshId(), data };
    const driven = { partition: asPartitionId(1), namespace: 'prod', command, request };
    const { outcome } = await createSinglePartitionDriver(log, log.level).execute(driven);
    expect(outcome).toMatchObject({ accepted: true });
  }

  /** Finishes the pending change of a kind. `fix` is called for each record that blocks it. */
  settle(kind: string, fix: (partition: number, id: string) => void = () => undefined): void {
    for (const partition of [1, 2]) {
      const { records, kinds } = this.propagate(partition).machine;
      for (const found of [...findConstraintViolations(records, kinds.registry.kind(kind)!)]) {
        if (found !== null) fix(partition, found.id);
      }
    }
    const { generation } = this.kinds.find(kind)!;
    this.change({ type: 'SettleKind', kind, generation, refused: null });
  }

  /** Backs up the cluster. `ends` limits the logs, as if only these entries had survived. */
  async backUp(ends: Record<number, number> = {}): Promise<string> {
    const logs = [this.system, ...this.users.map(({ entries }) => entries)].map((log, at) =>
      log.slice(0, ends[at]),
    );
    const partitions = logs.map((log, at) => ({
      partition: asPartitionId(at),
      last: asLogIndex(log.length),
    }));
    const facts = { cluster: 'metad', clusterId: 'c1', incarnation: 'i1', featureLevel: 1 };
    const source: BackupSource = {
      cluster: async () => ({ ...facts, program: '0.1.0', partitions }),
      mark: async (at) => ({ index: partitions[at]!.last, time: clock.now(), snapshot: null }),
      chunks: async () => [],
      entries: async (at, from) => logs[at]!.slice(from - 1),
      note: async () => undefined,
    };
    const directory = newFolder();
    await makeBackup({ directory, source, clock });
    return directory;
  }

  /** Returns each user partition's records according to the timestamps in its own log. */
  recordsAt(moment: number): string[][] {
    return this.users.map((log) => {
      const before = log.entries.filter(
        ({ data }) => decodeStateMachineEntry(data, false).time <= moment,
      );
      return describeRecords(log.replay(asLogIndex(before.length)));
    });
  }

  private propagate(partition: number): StateMachineHarness {
    const log = this.users[partition - 1]!;
    if (log.machine.kinds.generation === this.kinds.generation) return log;
    this.tick(partition);
    const step = diffAppliedKinds(log.machine.kinds, this.kinds);
    log.commit(encodeJsonLogEntry('kinds', log.stamp(), step));
    return log;
  }

  private tick(partition: number): void {
    const log = this.users[partition - 1]!;
    log.now = this.now += stepMs;
    log.wallOffset = this.offsets[partition]!;
  }

  private propose(command: SystemCommand): void {
    this.now += stepMs;
    const stamp = { time: asLogTime(this.now + this.offsets[0]!), monotonic: this.now, level: 1 };
    const data = encodeJsonLogEntry('system', stamp, command);
    const index = asLogIndex(this.system.length + 1);
    this.system.push({ index, term: asRaftTerm(1), kind: 'command', data, change: null });
  }
}

const clock: Clock = {
  now: () => start + 60_000,
  monotonic: () => 0,
  after: (_delayMs, callback) => {
    queueMicrotask(callback);
    return () => undefined;
  },
};

const describeRecords = ({ records }: StateMachineHarness['machine']): string[] =>
  [...records.records()].map(({ kind, value }) => `${kind} ${JSON.stringify(value)}`).sort();

/**
 * Restores a backup and lets every partition adopt the kinds of partition 0, as a running node
 * would. Checks that no change is left that deletes records, and that every record is valid.
 */
async function restore(backup: string, moment: number | null) {
  const directory = newFolder();
  const { notes } = await restoreDataDirectoryFromBackup({
    backup,
    secret: '',
    moment: moment === null ? null : asLogTime(moment),
    directory,
    node: 'n1',
    clock,
    expected: [],
    cluster: null,
    program: { registry: BUILT_IN_KINDS, fingerprint: {} },
    onChecked: () => undefined,
    onReplayed: () => undefined,
  });
  const { system, users } = await loadRestoredNode(directory, clock);
  rmSync(directory, { recursive: true });
  const { kinds } = system.state()!;
  expect(kinds.applied.filter(({ next }) => next === null)).toEqual([]);
  for (const user of users) {
    const stamp = { time: user.logTime(), monotonic: 0, level: 1 };
    const data = encodeJsonLogEntry('kinds', stamp, diffAppliedKinds(user.kinds, kinds));
    const index = asLogIndex(user.appliedIndex() + 1);
    user.apply({ index, term: user.appliedTerm(), kind: 'command', data, change: null }, undefined);
    expect(new Set(user.kinds.applied)).toEqual(new Set(kinds.applied));
    for (const record of user.records.records()) {
      // The last step of a change still has to remove the empty fields.
      if (user.kinds.find(record.kind)?.next !== undefined) continue;
      expect(user.records.checkConstraints(record, false)).toBeNull();
    }
  }
  return { kinds, notes, records: users.map(describeRecords), users };
}

const size = { type: 'integer', max: 100 };
const pool = { kind: 'pool', about: 'Pools', key: ['pool'], fields: { size } };

/** Returns a cluster with one pool in each user partition. */
function withPools(offsets: readonly number[], written: object = pool) {
  const cluster = new SkewedCluster(offsets);
  cluster.change({ type: 'ApplyKind', written: { ...written } });
  for (const at of [1, 2]) cluster.send(at, 'PutPool', { pool: `p${at}`, size: 50 });
  return cluster;
}

function removePools(cluster: SkewedCluster): void {
  cluster.change({ type: 'RemoveKind', kind: 'pool', withRecords: true });
  cluster.settle('pool', (at, id) => cluster.send(at, 'DeletePool', { pool: id }));
}

/** Narrows `size`, and adds a field that only the new declaration allows. */
function narrowPools(cluster: SkewedCluster): void {
  const fields = { size: { ...size, max: 10 }, zone: { type: 'text', optional: true } };
  cluster.change({ type: 'ApplyKind', written: { ...pool, fields } });
  cluster.settle('pool', (at, id) => cluster.send(at, 'PutPool', { pool: id, size: 5 }));
}

/** Returns each time from `from` on at which some log has an entry. */
function momentsOf({ system, users }: SkewedCluster, from: number): Set<number> {
  const entries = [...system, ...users.flatMap((log) => log.entries)];
  const times = entries.map(({ data }) => decodeStateMachineEntry(data, false).time);
  return new Set(times.filter((time) => time >= from));
}

/** The offsets of the clocks of partitions 0, 1 and 2: equal, or one of them ahead. */
const SKEWS = [[[0, 0, 0]], [[0, 80, 0]], [[80, 0, 0]]] as const;

describe.each(SKEWS)('a restore to any moment, with the clock offsets %j,', (offsets) => {
  async function expectRecordsOfEachMoment(cluster: SkewedCluster, from: number): Promise<void> {
    cluster.send(2, 'PlaceTenant', { tenantId: 'acme', cell: 'eu' });
    const backup = await cluster.backUp();
    for (const moment of momentsOf(cluster, from)) {
      expect((await restore(backup, moment)).records).toEqual(cluster.recordsAt(moment));
    }
  }

  it('keeps the records of a kind that was being removed', async () => {
    const cluster = withPools(offsets);
    const from = cluster.now;
    removePools(cluster);
    await expectRecordsOfEachMoment(cluster, from);
  });

  it('keeps the records that a stricter declaration forbids', async () => {
    const cluster = withPools(offsets);
    const from = cluster.now;
    narrowPools(cluster);
    await expectRecordsOfEachMoment(cluster, from);
  });

  it('keeps the records from which an empty field was being removed', async () => {
    const cluster = withPools(offsets, { ...pool, fields: { size, labels: { type: 'labels' } } });
    const from = cluster.now;
    cluster.change({ type: 'ApplyKind', written: pool });
    cluster.settle('pool');
    cluster.settle('pool', (at, id) => cluster.send(at, 'PatchPool', { pool: id }));
    await expectRecordsOfEachMoment(cluster, from);
  });
});

describe('a restore during a change of computed, dropped or unique fields', () => {
  const optional = { type: 'integer', optional: true };
  const original = { ...pool, fields: { size: optional } };
  const pair = {
    size: { ...optional, from: 'self.units / 2' },
    units: { ...optional, from: 'self.size * 2' },
  };

  /** Runs the changes, and restores the end of partition 1 with each prefix of partition 2. */
  async function restoresDuring(...changes: object[]) {
    const cluster = withPools([0, 0, 0], original);
    for (const log of cluster.users) log.level = 5;
    for (const change of changes) {
      cluster.change({ type: 'ApplyKind', written: { ...pool, ...change } });
      cluster.settle('pool');
      for (const at of [1, 2]) cluster.send(at, 'PatchPool', { pool: `p${at}` });
      cluster.settle('pool');
    }
    const restores: Awaited<ReturnType<typeof restore>>[] = [];
    for (let end = 2; end <= cluster.users[1]!.entries.length; end += 1)
      restores.push(await restore(await cluster.backUp({ 2: end }), null));
    return restores;
  }

  /** Returns the data of the pools once the restored cluster has run its last step, if it has one. */
  const finalValues = (users: StateMachineHarness['machine'][]) =>
    users.flatMap(({ records, kinds }) =>
      [...records.records('pool')].map(({ value: { pool: _pool, ...data } }) =>
        kinds.find('pool')!.next
          ? convertRecord(kinds.registry.kind('pool')!.declaration, data)
          : data,
      ),
    );

  it.each([
    ['an expansion', { fields: pair }, { size: 50, units: 100 }],
    ['a drop', { fields: {}, dropped: ['size'] }, {}],
  ])('finishes %s that one partition has finished', async (_, change, value) => {
    for (const { users } of await restoresDuring(change))
      expect(finalValues(users)).toEqual([value, value]);
  });

  it('never drops a value from which its partner has not been computed', async () => {
    const contracted = { fields: { units: optional }, dropped: ['size'] };
    for (const { users } of await restoresDuring({ fields: pair }, contracted)) {
      const [first, second] = finalValues(users);
      expect(first).toMatchObject({ units: 100 });
      expect(second).toEqual(first);
    }
  });

  it('remembers the pair exactly if the restored declaration has ended it', async () => {
    const contracted = { fields: { units: optional }, dropped: ['size'] };
    const restores = await restoresDuring({ fields: pair }, contracted);
    const kinds = restores.map(({ kinds: { applied } }) => applied[0]!);
    for (const { written, fieldHistory } of kinds)
      expect(fieldHistory).toEqual(written['dropped'] && [{ removed: ['size'], fields: pair }]);
    expect(kinds.at(-1)!.fieldHistory).toHaveLength(1);
  });

  it('keeps a constraint only if it is in effect in every partition', async () => {
    const restores = await restoresDuring({ ...original, uniqueInNamespace: ['size'] });
    const results = restores.map(({ kinds: { applied }, notes }) => [
      applied[0]!.written['uniqueInNamespace'],
      applied[0]!.releasing,
      notes,
    ]);
    const removed = [
      undefined,
      [['size']],
      [expect.stringMatching(/\[size\] of kind pool .* removed/)],
    ];
    const kept = [['size'], undefined, []];
    expect(results).toEqual([removed, removed, kept, kept]);
  });
});

describe('a restore into the start of the last step of a rename', () => {
  const id = { type: 'id', optional: true };
  const zone = { kind: 'zone', about: 'Zones', key: ['zone'] };
  const site = { kind: 'site', about: 'Sites', key: ['site'] };
  const paired = { host: { ...id, from: 'self.domain' }, domain: { ...id, from: 'self.host' } };
  const uniqueBy = (field) => ({ uniqueInNamespace: [field] });
  const referringBy = (field) => ({ references: [{ kind: 'zone', by: [field] }] });

  /** Moves a rule from `host` to `domain`. Only partition 1 has records, and it never sees the last step. */
  async function moveRule(ruleOn) {
    const cluster = new SkewedCluster([0, 0, 0]);
    for (const log of cluster.users) log.level = 5;
    cluster.change({ type: 'ApplyKind', written: zone });
    cluster.change({ type: 'ApplyKind', written: { ...site, fields: paired, ...ruleOn('host') } });
    cluster.send(1, 'PutZone', { zone: 'x' });
    await cluster.transact(1, 'PutSite', { site: 'a', host: 'x' });
    const renamed = { ...site, fields: { domain: id }, dropped: ['host'], ...ruleOn('domain') };
    cluster.change({ type: 'ApplyKind', written: renamed });
    const beforeCheck = cluster.users[0]!.entries.length;
    if (ruleOn === uniqueBy) await cluster.transact(1, '_SyncClaims', { kind: 'site', ids: ['a'] });
    cluster.settle('site');
    cluster.send(2, 'PutZone', { zone: 'y' });
    return { cluster, beforeCheck };
  }
  async function restoreSite(backup: string) {
    const { kinds, notes } = await restore(backup, null);
    return { ...kinds.applied.find(({ kind }) => kind === 'site'), notes };
  }

  it('keeps the moved constraint if its values have their claims', async () => {
    const { cluster } = await moveRule(uniqueBy);
    expect(await restoreSite(await cluster.backUp())).toMatchObject({
      written: uniqueBy('domain'),
      releasing: [['host']],
      notes: [],
    });
  });

  it('returns to the old constraint if a claim of the new one is missing', async () => {
    const { cluster, beforeCheck } = await moveRule(uniqueBy);
    expect(await restoreSite(await cluster.backUp({ 1: beforeCheck }))).toMatchObject({
      written: { fields: paired, ...uniqueBy('host') },
      releasing: [['domain']],
      notes: [expect.stringContaining('was cancelled')],
    });
  });

  it('keeps the moved reference if its targets exist', async () => {
    const { cluster } = await moveRule(referringBy);
    expect(await restoreSite(await cluster.backUp())).toMatchObject({
      written: referringBy('domain'),
      notes: [],
    });
  });
});

describe('a restore during a change of managed fields', () => {
  const withFree = { ...pool, fields: { size, free: { type: 'integer', remainderOf: 'size' } } };
  const parent = { kind: 'pool', by: ['pool'], required: true };
  const job = { kind: 'job', about: 'Jobs', key: ['pool', 'name'], parent, fields: { size } };
  const consuming = { ...job, fields: { size: { ...size, min: 0, consumes: 'free' } } };
  const reconciled = { ...job, reconciled: true };

  function withJobs(written: Record<string, unknown>, amount = 10) {
    const cluster = new SkewedCluster([0, 0, 0]);
    for (const log of cluster.users) log.level = 4;
    for (const one of [withFree, written]) cluster.change({ type: 'ApplyKind', written: one });
    for (const at of [1, 2]) {
      cluster.send(at, 'PutPool', { pool: 'p', size: 50 });
      cluster.send(at, 'PutJob', { pool: 'p', name: 'j', size: at === 1 ? amount : 10 });
    }
    return cluster;
  }

  function changeJobs(cluster: SkewedCluster, written: Record<string, unknown>): void {
    cluster.change({ type: 'ApplyKind', written });
    cluster.settle('job');
    for (const at of [1, 2]) cluster.send(at, 'PatchJob', { pool: 'p', name: 'j' });
    for (const at of [1, 2]) cluster.send(at, 'PatchPool', { pool: 'p' });
    cluster.settle('job');
  }

  it.each<[string, Record<string, unknown>, Record<string, unknown>]>([
    ['begins to consume', job, consuming],
    ['stops consuming', consuming, job],
    ['gains generations', job, reconciled],
    ['loses generations', reconciled, job],
  ])('finishes the rewrite of a kind that %s, wherever one log ends', async (_name, from, to) => {
    const cluster = withJobs(from);
    const { entries } = cluster.users[0]!;
    const first = entries.length;
    changeJobs(cluster, to);
    for (let end = first; end <= entries.length; end += 1) {
      const { kinds, notes, users } = await restore(await cluster.backUp({ 1: end }), null);
      expect([kinds.applied[1]?.written, notes]).toEqual([to, []]);
      const finished = kinds.applied.filter(({ next }) => next === undefined);
      if (end === first) expect(finished).toHaveLength(1);
      if (end === entries.length) expect(finished).toHaveLength(2);
      for (const { kind } of finished) {
        const outdated = users.flatMap((user) => [
          ...findOutdatedRecords(user.records, user.kinds.registry.kind(kind)!),
        ]);
        expect(outdated.filter((found) => found !== null)).toEqual([]);
      }
    }
  });

  it('cancels consumption that overcommits a restored parent, and rewrites the others', async () => {
    const cluster = withJobs(job, 60);
    const end = cluster.users[0]!.entries.length;
    cluster.send(1, 'PatchPool', { pool: 'p', size: 60 });
    changeJobs(cluster, consuming);
    const { kinds, notes } = await restore(await cluster.backUp({ 1: end }), null);
    expect(kinds.applied.map(({ written, next }) => [written, next])).toEqual([
      [withFree, withFree],
      [job, undefined],
    ]);
    expect(notes).toEqual([expect.stringMatching(/kind job .* was cancelled/)]);
  });

  it.each([
    [50, 'pool.free'],
    [51, undefined],
  ])(
    'recomputes a grandparent of which %d is consumed, unless that overdraws it',
    async (amount, kept) => {
      const cluster = withJobs(job);
      const task = {
        ...job,
        kind: 'task',
        key: [...job.key, 'task'],
        parent: { kind: 'job', by: job.key, required: true },
      };
      const taskWith = (consumes?: string) => ({
        ...task,
        fields: { size: { ...size, min: 0, ...(consumes && { consumes }) } },
      });
      for (const log of cluster.users) log.level = 5;
      cluster.change({ type: 'ApplyKind', written: taskWith() });
      cluster.send(1, 'PutTask', { pool: 'p', name: 'j', task: 't', size: amount });
      const end = cluster.users[0]!.entries.length;
      cluster.send(1, 'PatchPool', { pool: 'p', size: 60 });
      cluster.change({ type: 'ApplyKind', written: taskWith('pool.free') });
      cluster.settle('task');
      cluster.send(1, 'PatchPool', { pool: 'p' });
      cluster.settle('task');
      const { applied } = (await restore(await cluster.backUp({ 1: end }), null)).kinds;
      expect([applied[0]?.next, applied[2]?.written]).toEqual([kept && withFree, taskWith(kept)]);
    },
  );

  it('keeps a finalizer that a restored record owes', async () => {
    const cluster = withJobs({ ...reconciled, finalizers: ['cloud'] });
    cluster.send(1, 'DeleteJob', { pool: 'p', name: 'j' });
    const end = cluster.users[0]!.entries.length;
    cluster.send(1, 'FinalizeJob', { pool: 'p', name: 'j', finalizer: 'cloud' });
    cluster.change({ type: 'ApplyKind', written: reconciled });
    cluster.settle('job');
    const { kinds } = await restore(await cluster.backUp({ 1: end }), null);
    expect(kinds.applied[1]?.written).toMatchObject({ finalizers: ['cloud'] });
  });
});

describe('a restore of logs that end at different times', () => {
  const withTier = (tier: string) => ({
    ...pool,
    fields: { size, tier: { type: 'text', default: tier } },
  });

  it('keeps the old default for a record that does not store it yet', async () => {
    const cluster = withPools([0, 0, 0]);
    cluster.change({ type: 'ApplyKind', written: withTier('old') });
    cluster.send(1, 'PutPool', { pool: 'new', size: 1 });
    const end = cluster.users[0]!.entries.length;
    cluster.change({ type: 'ApplyKind', written: withTier('new') });
    for (const at of [1, 2]) cluster.send(at, 'PatchPool', { pool: `p${at}` });
    cluster.settle('pool');
    expect((await restore(await cluster.backUp(), null)).kinds.applied).toMatchObject([
      { written: withTier('new') },
    ]);
    const { kinds, notes } = await restore(await cluster.backUp({ 1: end }), null);
    expect(kinds.applied).toMatchObject([{ written: withTier('old') }]);
    expect(notes).toEqual([expect.stringMatching(/kind pool .* was cancelled/)]);
  });

  it('keeps a removed field while a record still stores its default', async () => {
    const cluster = withPools([0, 0, 0], withTier('old'));
    const end = cluster.users[0]!.entries.length;
    cluster.change({ type: 'ApplyKind', written: pool });
    cluster.settle('pool');
    cluster.settle('pool', (at, id) => cluster.send(at, 'PatchPool', { pool: id }));
    const { kinds } = await restore(await cluster.backUp({ 1: end }), null);
    expect(kinds.applied).toMatchObject([{ written: withTier('old') }]);
  });

  it('brings back a removed kind for its records, and keeps all later commands', async () => {
    const cluster = withPools([0, 0, 0]);
    const end = cluster.users[0]!.entries.length;
    removePools(cluster);
    cluster.change({ type: 'ApplyKind', written: { ...pool, kind: 'rack', key: ['rack'] } });
    cluster.send(2, 'PutRack', { rack: 'r', size: 1 });
    const { kinds, notes, records } = await restore(await cluster.backUp({ 1: end }), null);
    expect(kinds.applied.map(({ kind }) => kind)).toEqual(['pool', 'rack']);
    expect(records).toEqual([[expect.stringMatching(/^pool/)], [expect.stringMatching(/^rack/)]]);
    expect(notes).toEqual([expect.stringMatching(/kind pool .* was cancelled/)]);
  });

  it('keeps a finished change that the records of an idle partition fit', async () => {
    const cluster = withPools([0, 0, 0]);
    const written = { ...pool, fields: { size: { ...size, max: 60 } } };
    cluster.change({ type: 'ApplyKind', written });
    cluster.settle('pool');
    const { kinds, notes } = await restore(await cluster.backUp(), null);
    expect([kinds.applied, notes]).toEqual([cluster.kinds.applied, []]);
  });

  const CONFLICTS = {
    'created again with another key': (cluster: SkewedCluster) => {
      removePools(cluster);
      cluster.change({ type: 'ApplyKind', written: { ...pool, key: ['name'] } });
      cluster.send(2, 'PutPool', { name: 'new', size: 1 });
    },
    'removed, whose plural another kind has taken': (cluster: SkewedCluster) => {
      removePools(cluster);
      cluster.change({ type: 'ApplyKind', written: { ...pool, kind: 'pond', plural: 'pools' } });
      cluster.send(2, 'PutPond', { pool: 'new', size: 1 });
    },
    'changed so that neither declaration fits all records': (cluster: SkewedCluster) => {
      narrowPools(cluster);
      cluster.send(2, 'PutPool', { pool: 'new', size: 1, zone: 'a' });
    },
  };

  it.each(Object.entries(CONFLICTS))('stops before a kind was %s', async (_name, change) => {
    const cluster = withPools([0, 0, 0]);
    const end = cluster.users[0]!.entries.length;
    change(cluster);
    const { notes, records } = await restore(await cluster.backUp({ 1: end }), null);
    expect(records[0]).toEqual(['pool {"pool":"p1","size":50}']);
    expect(records[1]?.join()).not.toContain('new');
    expect(notes.at(-1)).toContain('later commands are missing');
  });
});

it('restores two kinds to which an earlier release has given one name', async () => {
  const cluster = withPools([0, 0, 0]);
  const written = { ...pool, kind: 'pond', plural: 'pools' };
  cluster.commit({
    generation: 2,
    changed: [{ kind: 'pond', written, since: 2, generation: 2 }],
    removed: [],
  });
  cluster.change({ type: 'RemoveKind', kind: 'pool', withRecords: true });
  const { kinds, notes } = await restore(await cluster.backUp(), null);
  expect(kinds.applied.map(({ kind }) => kind)).toEqual(['pool', 'pond']);
  expect(notes).toEqual([expect.stringMatching(/kind pool .* was cancelled/)]);
});

it('remembers the removed kinds without history when it cancels a change', async () => {
  const cluster = withPools([0, 0, 0]);
  cluster.change({ type: 'ApplyKind', written: { ...pool, kind: 'secret', history: false } });
  cluster.change({ type: 'RemoveKind', kind: 'secret', withRecords: false });
  cluster.settle('secret');
  cluster.change({ type: 'RemoveKind', kind: 'pool', withRecords: true });
  const { kinds } = await restore(await cluster.backUp(), null);
  expect(kinds.removedWithoutHistory).toEqual(['secret']);
});

describe('a restore in which partition 1 misses a change', () => {
  const references = [{ kind: 'tenant', by: ['user'] }];
  const disk = {
    kind: 'disk',
    about: 'Disks',
    key: ['disk'],
    fields: { size, user: { type: 'id', optional: true } },
  };
  function apply(cluster: SkewedCluster, options: object) {
    cluster.change({ type: 'ApplyKind', written: { ...disk, ...options } });
    while (cluster.kinds.find('disk')!.next) cluster.settle('disk');
  }
  async function restoreDisk(options: object, prepare, change) {
    const cluster = new SkewedCluster([0, 0, 0]);
    for (const log of cluster.users) log.level = 5;
    apply(cluster, options);
    cluster.send(1, 'PutDisk', { disk: 'a', size: 50 });
    prepare?.(cluster);
    const end = cluster.users[0]!.entries.length;
    change(cluster);
    const { kinds, notes } = await restore(await cluster.backUp({ 1: end }), null);
    return { written: kinds.applied[0]!.written, notes: notes.join() };
  }
  const addReference = (cluster) => apply(cluster, { references });
  const removed = {
    written: disk,
    notes: expect.stringContaining('reference to tenant by [user]'),
  };

  it('removes a reference that it has not reached, and keeps an earlier one', async () => {
    expect(await restoreDisk({}, null, addReference)).toEqual(removed);
    const later = { references, about: 'Volumes' };
    expect(await restoreDisk({}, addReference, (cluster) => apply(cluster, later))).toEqual({
      written: { ...disk, ...later },
      notes: '',
    });
  });

  it('removes what a kind consumes through a reference together with that reference', async () => {
    const cluster = new SkewedCluster([0, 0, 0]);
    const free = { type: 'integer', remainderOf: 'size' };
    const shelf = { kind: 'shelf', about: 'Shelves', key: ['shelf'], fields: { size, free } };
    cluster.change({ type: 'ApplyKind', written: shelf });
    apply(cluster, {});
    cluster.send(1, 'PlaceTenant', { tenantId: 'acme', cell: 'eu' });
    const end = cluster.users[0]!.entries.length;
    apply(cluster, {
      references: [{ kind: 'shelf', by: ['user'] }],
      consumes: ['shelf.free'],
      fields: { ...disk.fields, size: { ...size, min: 0, consumes: 'shelf.free' } },
    });
    const { kinds, notes } = await restore(await cluster.backUp({ 1: end }), null);
    const fields = { ...disk.fields, size: { ...size, min: 0 } };
    expect(kinds.applied[1]!.written).toEqual({ ...disk, fields });
    expect(notes.join()).toContain('consumes shelf.free of kind disk');
  });

  it('removes the references of a kind whose removal it reverts', async () => {
    const restored = await restoreDisk({ references }, null, (cluster) => {
      cluster.change({ type: 'RemoveKind', kind: 'disk', withRecords: true });
      cluster.settle('disk', (partition, id) =>
        cluster.send(partition, 'DeleteDisk', { disk: id }),
      );
    });
    expect(restored).toEqual(removed);
  });

  it.each([
    [60, true],
    [10, false],
  ])('keeps the check size < %i only if its records pass', async (max, isKept) => {
    const { written } = await restoreDisk({}, null, (cluster) => {
      cluster.send(1, 'PutDisk', { disk: 'a', size: 1 });
      apply(cluster, { checks: { small: { rule: `self.size < ${max}` } } });
    });
    expect('checks' in written).toBe(isKept);
  });

  it('keeps cascade while a record waits for its children', async () => {
    const parent = { kind: 'disk', by: ['disk'], required: true };
    const slice = { kind: 'slice', about: 'Slices', key: ['disk', 'name'], parent };
    const { written } = await restoreDisk(
      { cascade: true },
      (cluster) => {
        cluster.change({ type: 'ApplyKind', written: slice });
        cluster.send(1, 'PutSlice', { disk: 'a', name: 's' });
        cluster.send(1, 'DeleteDisk', { disk: 'a' });
      },
      (cluster) => {
        cluster.send(1, 'DeleteSlice', { disk: 'a', name: 's' });
        cluster.send(1, 'FinalizeDisk', { disk: 'a', finalizer: '_children' });
        apply(cluster, {});
      },
    );
    expect(written).toEqual({ ...disk, cascade: true });
  });
});

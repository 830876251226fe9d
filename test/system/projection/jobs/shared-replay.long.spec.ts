import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { compileKinds, defineProjection } from '@metad/kinds/typescript';
import { ProjectionJobThrottle, ProjectionProcessor } from '@metad/projection';
import { KnownKinds } from '../../../../src/consensus/state/known-kinds.js';
import { KindTableSynchronizer } from '../../../../src/projection/kind-table-synchronizer.js';
import { eventually } from '../../../fixtures/eventually.js';
import { tablesHolding } from '../../../fixtures/marked-value.js';
import { assigned, placed, released } from '../../../fixtures/projection/applied-log.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { allDefinitions } from '../../../fixtures/projection/projection-schema.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// Rebuilds and verifications that start together. Every replay creates one state machine, so the
// tests count those.

const [one, two] = [asPartitionId(1), asPartitionId(2)];
const NAMES = ['disk', 'history', 'node_load', 'resource', 'tenant'];
const except = (...names) => NAMES.filter((name) => !names.includes(name));
const EQUAL = { state: 'done', report: { verification: { equal: true } } };

describe('jobs that start together', () => {
  let database: TestDatabase;
  let node: ProjectedNode;
  let kinds: KnownKinds;
  let started = {};
  let pendingActions = 0;
  /** Called whenever the custom projection computes rows. */
  let onCustomRow = () => {};

  const load = defineProjection({
    name: 'node_load',
    about: 'The number of resources on each node',
    version: 1,
    of: ['resource'],
    key: { node: { type: 'text' } },
    sums: { resources: 'Their number' },
    from: ({ data }) => {
      onCustomRow();
      return [{ node: data.node, resources: 1 }];
    },
  });
  const definitions = [
    ...allDefinitions().filter(({ name }) => NAMES.includes(name)),
    ...compileKinds([], true, undefined, [load]).projections,
  ];

  beforeAll(async () => {
    database = await openTestDatabase();
  });
  afterAll(() => database.close());
  afterEach(async () => {
    jest.restoreAllMocks();
    onCustomRow = () => {};
    try {
      expect(pendingActions).toBe(0);
      await node.proven();
    } finally {
      await node.dispose();
    }
  });

  const jobs = () => node.projections.jobs;

  function declareDisk(more = {}) {
    const fields = { gb: { type: 'integer' }, ...more };
    const written = { kind: 'disk', about: 'Disks', key: ['name'], fields };
    const generation = kinds.now.generation + 1;
    kinds.learn({
      kinds: { generation, applied: [{ kind: 'disk', written, generation, since: 1 }] },
    });
  }

  function open(options = {}) {
    node = new ProjectedNode({
      url: database.url,
      partitions: 2,
      held: 200,
      kinds,
      definitions,
      ...options,
    });
  }

  async function begin(entries = 1_500) {
    pendingActions = 0;
    kinds = new KnownKinds();
    declareDisk();
    open();
    const disk = { type: 'DiskChanged', kind: 'disk', namespace: 'prod', key: 'a' };
    node.log.append(one, placed('acme', 'cell'), { ...disk, value: { name: 'a', gb: 1 } });
    node.log.append(two, assigned('acme', 'gone', 'marked'), released('acme', 'gone'));
    node.work(1, entries);
    await node.settled();
    await eventually('the first builds end', () => !NAMES.some((name) => jobs().isBusy(name)));
    for (const partition of [one, two]) node.source['replayer'].dropReplaysOfPartition(partition);
    node.replayed.machines = 0;
  }

  const startAll = (start) =>
    jobs().startTogether(async (group) => {
      started = {};
      for (const name of NAMES) started[name] = await start(name, group);
    });
  const rebuildAll = (options = {}) =>
    startAll((name, group) => jobs().rebuild(name, { ...fromLog, ...options }, undefined, group));

  async function expectEqual(names = NAMES) {
    for (const name of names) {
      const job = await node.finished(started[name]);
      expect(job).toMatchObject({ ...EQUAL, projection: name, reason: null });
      expect(job.report).not.toMatchObject({ equalsLive: false });
    }
  }

  /** Runs `action` once, when a replay has passed entry 600 of the partition. */
  function duringReplay(partition, action) {
    pendingActions += 1;
    const read = node.replayed.read.bind(node.replayed);
    const spy = jest.spyOn(node.replayed, 'read').mockImplementation(async (of, from) => {
      if (of === partition && from > 600) {
        spy.mockRestore();
        await action();
        pendingActions -= 1;
      }
      return read(of, from);
    });
  }

  it('replay each partition once, while writes arrive', async () => {
    // Each partition needs two batches, which end at different entries in different jobs.
    await begin(5_000);
    duringReplay(two, () => node.work(2, 50));
    await rebuildAll();
    await expectEqual();
    expect(node.replayed.machines).toBe(2);
  });

  it('restore each snapshot once, for its records and for the entries after it', async () => {
    await begin();
    node.replayed.snapshotsAt.push(300);
    await rebuildAll({ source: 'snapshot', activate: false });
    for (const name of NAMES)
      expect(await node.finished(started[name])).toMatchObject({ ...EQUAL, state: 'ready' });
    expect(node.replayed.machines).toBe(2);
  });

  it('continue without a job that throws, is paused or is cancelled', async () => {
    await begin();
    duringReplay(one, async () => {
      onCustomRow = () => {
        throw new Error('no rows today');
      };
      await jobs().pause(started.resource.jobId);
      await jobs().cancel(started.tenant.jobId);
    });
    await rebuildAll();
    await expectEqual(['disk', 'history']);
    expect(node.replayed.machines).toBe(2);
    expect(await node.finished(started.node_load)).toMatchObject({
      state: 'failed',
      reason: expect.stringContaining('no rows today'),
    });
    expect(started).toMatchObject({
      tenant: { state: 'cancelled' },
      resource: { state: 'paused' },
    });
    await jobs().resume(started.resource.jobId);
    await expectEqual(['resource']);
  });

  /** Starts jobs, and stops the node during their replay. */
  async function interrupt(start) {
    const stopped = new Promise((resolve) =>
      duringReplay(one, async () => {
        const runner = jobs();
        resolve(node.stop());
        await eventually('the jobs are suspended', () => !runner.isBusy('history'));
      }),
    );
    await start();
    await stopped;
  }

  /** Starts the node again. It opens the tables of `disk` only when `meanwhile` has ended. */
  async function restartAndOpenLate(meanwhile) {
    const { open: openTables } = KindTableSynchronizer.prototype;
    const ended = eventually('the database is open', () => node.projections.session).then(
      meanwhile,
    );
    jest.spyOn(KindTableSynchronizer.prototype, 'open').mockImplementation(async function (kind) {
      await Promise.allSettled([ended]);
      return openTables.call(this, kind);
    });
    open({ log: node.log, schema: node.schema });
    await ended;
  }

  describe('before the tables of an applied kind are open', () => {
    const rebuildDisk = async () => (started.disk = await jobs().rebuild('disk', fromLog));
    /** Gives a job of `disk` the time that it needs, by rebuilding a larger table. */
    const rebuildHistory = async () => node.finished(await jobs().rebuild('history', fromLog));

    it('a resumed rebuild is verified and compared, and can be rolled back', async () => {
      await begin();
      await interrupt(rebuildDisk);
      await restartAndOpenLate(rebuildHistory);
      const { report } = await node.finished(started.disk);
      expect(report).toMatchObject({ ...EQUAL.report, equalsLive: true, replaced: 1 });
      expect(await node.finished(await jobs().rollback('disk'))).toMatchObject(EQUAL);
    });

    it('a resumed verification waits', async () => {
      await begin();
      await node.projections.pause('disk');
      node.work(2, 20);
      started.disk = await jobs().verify('disk');
      await node.stop();
      await restartAndOpenLate(rebuildHistory);
      await expectEqual(['disk']);
      await node.projections.resume('disk');
    });

    it('a new job is refused with an error that can be retried', async () => {
      await begin(10);
      await node.stop();
      await restartAndOpenLate(async () => {
        await expect(jobs().verify('disk')).rejects.toMatchObject({ code: 'RESTORING' });
        await expect(rebuildDisk()).rejects.toMatchObject({ code: 'RESTORING' });
      });
    });

    it('a rebuild does not resume with another declaration', async () => {
      await begin();
      await interrupt(rebuildDisk);
      declareDisk({ zone: { type: 'text', optional: true } });
      await restartAndOpenLate(async () => {
        expect(await jobs().show(started.disk.jobId)).toMatchObject({
          state: 'failed',
          reason: expect.stringContaining('declaration changed'),
        });
      });
    });
  });

  it.each([null, 3_000])('share a replay again after a restart (throttle %s)', async (throttle) => {
    await begin();
    await interrupt(() => rebuildAll({ throttle }));
    const spend = jest.spyOn(ProjectionJobThrottle.prototype, 'spend');
    // The jobs resume before the checkpoints of the live tables have been loaded.
    const { start } = ProjectionProcessor.prototype;
    jest.spyOn(ProjectionProcessor.prototype, 'start').mockImplementation(function () {
      setTimeout(() => start.call(this), 500);
    });
    open({ log: node.log, schema: node.schema });
    await expectEqual();
    expect(node.replayed.machines).toBe(2);
    // The rows of all jobs count against the throttle of each.
    const rows = spend.mock.calls.reduce((sum, [count]) => sum + count, 0);
    const counted = [...new Set(spend.mock.contexts)].map(({ spentRows }) => spentRows);
    expect(counted).toEqual(NAMES.map(() => rows));
  });

  it('start a partition again when a trim overtakes them', async () => {
    await begin(2_600);
    duringReplay(two, () => {
      node.replayed.snapshotsAt.push(1_100);
      node.replayed.horizons.set(two, {
        index: 1_100,
        at: node.log.entryAt(two, asLogIndex(1_100)).time,
      });
    });
    await rebuildAll();
    await expectEqual();
    // The base is restored once for its records, and once for the entries after it.
    expect(node.source.replays.get('rebuild')).toBe(4);
  });

  it('follow an erasure and a change of a kind', async () => {
    await begin();
    duringReplay(one, async () => {
      node.log.erase(two, { namespace: 'prod', kind: 'resource', key: 'acme/gone' });
      node.catchUp();
      declareDisk({ zone: { type: 'text', optional: true } });
      await node.finished(started.disk);
    });
    await rebuildAll();
    await expectEqual(except('disk'));
    expect(started.disk.state).toBe('cancelled');
    await eventually('the kind has its column', () =>
      node.sql(`SELECT zone FROM ${node.schema}.disk`),
    );
    await eventually('no table has the erased record', async () => {
      return (await tablesHolding(database.url, node.schema, 'marked')).length === 0;
    });
  });

  it('verify against one state of each partition, when the log is ahead of the tables', async () => {
    await begin();
    for (const name of NAMES) await node.projections.pause(name);
    node.work(2, 20);
    await startAll((name, group) => jobs().verify(name, group));
    await expectEqual();
    // Each partition is replayed for the current records, and once for both the history and the check of its log.
    expect(node.replayed.machines).toBe(4);
    for (const name of NAMES) await node.projections.resume(name);
  });

  it('verify the other tables if one job is paused and one table differs', async () => {
    await begin();
    await node.sql(`UPDATE ${node.schema}.tenant_v1 SET cell = 'wrong'`);
    let pausing = null as Promise<object> | null;
    onCustomRow = () => void (pausing ??= jobs().pause(started.node_load.jobId));
    await startAll((name, group) => jobs().verify(name, group));
    await expectEqual(except('node_load', 'tenant'));
    expect(await node.finished(started.tenant)).toMatchObject({ reason: 'rows differ' });
    expect(await pausing).toMatchObject({ state: 'paused' });
    await jobs().resume(started.node_load.jobId);
    await expectEqual(['node_load']);
    await node.sql(`UPDATE ${node.schema}.tenant_v1 SET cell = 'cell'`);
  });
});

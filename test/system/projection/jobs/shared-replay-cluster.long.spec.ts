import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { packageRoot } from '../../../cluster/process/metad-node.js';
import { bundleNodeProgram, type BundledProgram } from '../../../fixtures/bundle-node-program.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually, pause } from '../../../fixtures/eventually.js';
import { tablesHolding } from '../../../fixtures/marked-value.js';
import { isFullRun } from '../../../fixtures/share.js';

// Jobs that share a replay on real nodes, while transactions run in a gathered and in a spread
// namespace. The tests of a cluster run in order.

const NAMESPACES = ['gathered', 'spread'];
const PARTITIONS = 2;
/** The projections that have rows. */
const FILLED = ['history', 'tenant', 'disk', 'cell_load'];
const except = (excluded, names = FILLED) => names.filter((name) => name !== excluded);
const EQUAL = { state: 'done', report: { verification: { equal: true } } };
const disk = { kind: 'disk', about: 'Disks', key: ['name'], fields: { gb: { type: 'integer' } } };

/** While `held` has a row, requested rebuilds must retry their batches. `retries` counts those. */
const HOLD_SQL = `CREATE TABLE public.held (); CREATE SEQUENCE public.retries;
  CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT AS $$ BEGIN
    IF NEW.index > 0 AND EXISTS (SELECT FROM public.held, projection_version v
      JOIN projection_job j USING (projection, version)
      WHERE (projection, version, v.state, j.state) = (NEW.projection, NEW.version, 'building', 'running')
        AND j.options->'isAutomatic' IS NULL)
    THEN PERFORM nextval('public.retries'); RAISE serialization_failure; END IF;
    RETURN NEW;
  END $$;
  CREATE TRIGGER hold BEFORE INSERT OR UPDATE ON projection_checkpoint
    FOR EACH ROW EXECUTE FUNCTION hold()`;

let program: BundledProgram;
beforeAll(async () => {
  program = await bundleNodeProgram(join(packageRoot(), 'test/fixtures/projection-node.mjs'));
});
afterAll(() => program.remove());

describe.each([
  ['their own tables', 2, { METAD_TABLES: 'own' }],
  ...(isFullRun ? [['shared tables and a replication factor', 4, { METAD_REPLICAS: '3' }]] : []),
])('nodes with %s', (_, nodes, settings) => {
  let cluster: TestCluster;
  /** The node that runs the jobs. With a replication factor, it lacks the gathered namespace. */
  let node: string;
  let names: string[];
  let written = 0;
  /** The projections that each request of the latest run of metactl has named. */
  let requests: string[][] = [];
  const load = { isOver: false, ended: Promise.resolve() };

  const sql = (text) => cluster.rows(node, text);

  function write(namespace) {
    written += 1;
    const steps = [0, 1, 2].map((at) => ({
      command: 'PlaceTenant',
      data: { tenantId: `t${written % 100}-${at}`, cell: `c${written % 7}` },
    }));
    const put = { command: 'PutDisk', data: { name: `d${written % 100}`, gb: written } };
    return cluster.client.in(namespace).transaction([...steps, put]);
  }

  beforeAll(async () => {
    const env = {
      ...FREQUENT_SNAPSHOTS,
      ...settings,
      METAD_GATHERED_NAMESPACES: 'gathered=1',
    };
    const options = { nodes, partitions: PARTITIONS, env, program: program.path };
    cluster = await TestCluster.start({ ...options, database: true });
    const { replicas } = await eventually('the placement has settled', async () => {
      const { settled, items } = await cluster.admin('n1', 'cluster.replicas');
      return settled && items.find(({ partition }) => partition === 1);
    });
    node = cluster.nodes.find((name) => !replicas.includes(name)) ?? 'n2';
    await cluster.admin('_any', 'kind.apply', { written: disk });
    for (const namespace of NAMESPACES) {
      const client = cluster.client.in(namespace);
      await client.command('PlaceTenant', { tenantId: 'gone', cell: `marked-${namespace}` });
      await client.command('EvictTenant', { tenantId: 'gone' });
    }
    // The log of partition 1 is longer than the two batches that a held rebuild has read.
    for (let round = 0; round < 20; round += 1)
      await Promise.all(
        Array.from({ length: 60 }, (_, at) => write(at < 56 ? 'gathered' : 'spread')),
      );
    await cluster.settled();
    await cluster.jobsEnded();
    names = (await cluster.admin(node, 'projection.list')).items.map(({ name }) => name);
    expect(names).toHaveLength(9);
    expect(
      await sql(
        `SELECT count(DISTINCT partition)::int FROM disk GROUP BY namespace ORDER BY namespace`,
      ),
    ).toEqual([{ count: 1 }, { count: PARTITIONS }]);
    // After the restart, no node has the entries before its snapshots in memory.
    await eventually('every replica has a snapshot', async () => {
      await Promise.all(Array.from({ length: 10 }, () => write('spread')));
      const saved = cluster.nodes.flatMap((name) => {
        const files = readdirSync(join(cluster.disk(name), 'snapshots'));
        return ['p1.', 'p2.'].filter((prefix) =>
          files.some((file) => file.startsWith(prefix) && file.endsWith('.snap')),
        );
      });
      return saved.length === PARTITIONS * replicas.length;
    });
    await cluster.settled();
    await cluster.kill(...cluster.nodes);
    await sql(HOLD_SQL);
    await cluster.start(...cluster.nodes);
    await cluster.settled();
    for (const verb of ['rebuild', 'verify'])
      cluster.nats.subscribe(`${cluster.broker.prefix}.admin.${node}.projection.${verb}`, {
        callback: (_error, message) => {
          const { name, with: others = [] } = message.json();
          requests.push([name, ...others]);
        },
      });
    await cluster.nats.flush();
  });
  afterAll(() => cluster.close());

  beforeEach(() => {
    load.isOver = false;
    load.ended = (async () => {
      while (!load.isOver) await Promise.all([...NAMESPACES.map(write), pause(400)]);
    })();
  });
  afterEach(async () => {
    load.isOver = true;
    await Promise.all([load.ended, releaseRebuilds()]);
  });

  async function countReplays(reader: string) {
    let count = 0;
    for (const name of cluster.nodes) {
      const metrics = await (await fetch(`${cluster.httpOf(name)}/metrics`)).text();
      count += Number(
        new RegExp(`^metad_replays_total\\{reader="${reader}".* (\\d+)$`, 'm').exec(metrics)[1],
      );
    }
    return count;
  }

  function expectEqual(jobs, wanted = FILLED) {
    for (const projection of wanted) {
      const job = jobs.find((one) => one.projection === projection);
      expect({ reason: null, ...job }).toMatchObject({ ...EQUAL, projection, reason: null });
      expect(job.report).not.toMatchObject({ equalsLive: false });
    }
  }

  /**
   * Runs jobs that must prove their tables equal, and returns the sizes of their groups. There is
   * one group, unless a busy node runs out of time to start jobs, and metactl requests the rest.
   */
  async function metactl(line: string, wanted = names) {
    requests = [];
    const { out } = await cluster.metactl(['projection', ...line.split(' '), '--node', node]);
    const { jobs } = JSON.parse(out);
    expect(jobs).toHaveLength(wanted.length);
    expectEqual(jobs, wanted);
    await cluster.nats.flush();
    expect(requests[0]).toEqual(wanted);
    // If the node rejected a group, metactl would request its first job again, alone.
    expect(new Set(requests.map(([first]) => first)).size).toBe(requests.length);
    return requests.map(({ length }, at) => length - (requests[at + 1]?.length ?? 0));
  }

  /** Like `metactl`, but returns the number of replays per group. */
  async function run(line: string, wanted = names) {
    const reader = line.startsWith('rebuild') ? 'rebuild' : 'other';
    const before = await countReplays(reader);
    const groups = await metactl(line, wanted);
    return ((await countReplays(reader)) - before) / groups.length;
  }

  /** Rebuilds `FILLED`, and returns the ended jobs. It runs `meanwhile` when all have started. */
  async function rebuildFilled(meanwhile?) {
    const ids = [];
    while (ids.length < FILLED.length) {
      const [name, ...others] = FILLED.slice(ids.length);
      const first = await cluster.admin(node, 'projection.rebuild', {
        name,
        with: others,
        source: 'log',
      });
      const started = [first, ...first.with].filter(({ error }) => error?.code !== 'OVERLOADED');
      ids.push(...started.map(({ jobId }) => jobId));
    }
    expect(ids).not.toContain(undefined);
    await meanwhile?.();
    return eventually('the rebuilds have ended', async () => {
      const { items } = await cluster.admin(node, 'job.list');
      const jobs = items.filter(({ jobId }) => ids.includes(jobId));
      return jobs.every(({ state }) => state !== 'running') && jobs;
    });
  }

  const holdRebuilds = () =>
    sql(`INSERT INTO public.held DEFAULT VALUES; ALTER SEQUENCE public.retries RESTART`);
  const releaseRebuilds = () => sql('DELETE FROM public.held');

  /** Waits until a batch is held, and returns the number of running rebuilds. */
  async function countHeldRebuilds() {
    await eventually('a batch is held', async () => {
      return (await sql('SELECT FROM public.retries WHERE is_called')).length > 0;
    });
    const running = `SELECT FROM projection_job WHERE kind = 'rebuild' AND state = 'running'`;
    return (await sql(running)).length;
  }

  /** Runs `action` while the rebuilds of `FILLED` are in their replay. Returns the ended jobs. */
  async function duringReplay(action) {
    await holdRebuilds();
    return rebuildFilled(async () => {
      expect(await countHeldRebuilds()).toBe(FILLED.length);
      await action();
      await releaseRebuilds();
    });
  }

  const waitForTargets = (targets) =>
    eventually('all nodes have complied', async () => {
      const reply = await cluster.admin('_any', 'retention.check', { targets });
      expect(reply).toMatchObject({ done: true });
      return true;
    });

  // This test comes first, because a node without a replica caches the entries of an earlier job
  // for some seconds, and then needs no replay at all.
  it('replay each partition once', async () => {
    const replays = await run('rebuild --all --source log');
    expect(replays).toBeLessThanOrEqual(PARTITIONS);
    expect(replays * requests.length).toBeGreaterThanOrEqual(PARTITIONS);
    // A snapshot is restored once for its records, and once for the entries after it.
    expect(await run('rebuild --current', except('history', names))).toBeLessThanOrEqual(
      2 * PARTITIONS,
    );
    expect(await run('verify --current', except('history', names))).toBeLessThanOrEqual(PARTITIONS);
    // The history is compared with a replay of its own, and another one must reproduce the records.
    expect(await run('verify --all')).toBeLessThanOrEqual(3 * PARTITIONS);
    // By default, only the history is replayed from the start of the log.
    expect(await run('rebuild --all')).toBeLessThanOrEqual(3 * PARTITIONS);
  });

  it('resume the rebuilds of a killed node', async () => {
    const restart = () => cluster.kill(node).then(() => cluster.start(node));
    expectEqual(await duringReplay(restart));
    await cluster.settled();
  });

  it.each(NAMESPACES)(
    'continue without a projection that throws in a %s namespace',
    async (name) => {
      const file = `${cluster.disk(node)}.rejected-cell`;
      writeFileSync(file, `marked-${name}`);
      const jobs = await rebuildFilled().finally(() => rmSync(file));
      expectEqual(jobs, except('cell_load'));
      expect(jobs.find(({ projection }) => projection === 'cell_load')).toMatchObject({
        state: 'failed',
        reason: expect.stringContaining(`no rows for marked-${name}`),
      });
    },
  );

  it('follow erasures and a change of a kind', async () => {
    const findMarked = () => tablesHolding(cluster.database.url, 'metad%', 'marked');
    expect(await findMarked()).not.toEqual([]);
    const targets = [];
    const jobs = await duringReplay(async () => {
      for (const namespace of NAMESPACES) {
        const erased = { namespace, kind: 'tenant', id: 'gone' };
        targets.push(...(await cluster.admin('_any', 'record.erase', erased)).targets);
      }
      const fields = { ...disk.fields, zone: { type: 'text', optional: true } };
      await cluster.admin('_any', 'kind.apply', { written: { ...disk, fields } });
      for (const zone of NAMESPACES)
        await cluster.client.in(zone).command('PutDisk', { name: 'zoned', gb: 1, zone });
      await eventually('the kind has its column', async () => {
        return (await sql('SELECT FROM disk WHERE zone = namespace')).length === NAMESPACES.length;
      });
    });
    expectEqual(jobs, except('disk'));
    // The job's node cancels it, unless a node that shares the tables has marked it as failed.
    expect(jobs.find(({ projection }) => projection === 'disk').state).toMatch(/cancelled|failed/);
    await waitForTargets(targets);
    expect(await findMarked()).toEqual([]);
    await cluster.jobsEnded();
    await run('verify --all');
  });

  it('start again when a trim overtakes the rebuilds', async () => {
    let targets;
    const jobs = await duringReplay(async () => {
      ({ targets } = await cluster.admin('_any', 'retention.trim', { before: 'now' }));
      await eventually('the horizons have moved', async () => {
        const { items } = await cluster.admin(node, 'retention.show');
        return items.every(({ partition, horizon }) => partition === 0 || horizon > 0);
      });
    });
    expectEqual(jobs);
    await waitForTargets(targets);
    await run('verify --all');
  });

  it('rebuild together under a throttle', async () => {
    // With their own tables, the nodes rebuild one projection at a time for --all-nodes.
    const line = `rebuild --all --throttle 2000${settings.METAD_TABLES ? '' : ' --all-nodes'}`;
    await holdRebuilds();
    const counting = countHeldRebuilds().finally(releaseRebuilds);
    const [groups, held] = await Promise.all([metactl(line), counting]);
    expect(held).toBe(groups[0]);
  });
});

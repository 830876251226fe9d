import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import {
  defineProjection,
  compileKinds,
  type UntypedCustomProjection,
} from '@metad/kinds/typescript';
import { asPartitionId, seededRandom } from '@metad/foundation';
import { generateSchemaSetupScript } from '../../../src/projection/schema/schema-script.js';
import {
  appendWorkload,
  AppliedLog,
  assigned,
  partitionsUpTo,
} from '../../fixtures/projection/applied-log.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import {
  ProjectedNode,
  type ProjectedNodeOptions,
} from '../../fixtures/projection/projected-node.js';
import { allDefinitions, schemaName } from '../../fixtures/projection/projection-schema.js';
import { testSeed } from '../../fixtures/share.js';
import { execute, openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

// Tests an application's custom projections against a real PostgreSQL.

const weightOf = (id: string): number => Number(id.slice(1)) * 2 ** 44 - 7;

const load = defineProjection({
  name: 'node_load',
  about: 'What runs on each node',
  version: 1,
  of: ['resource'],
  key: { namespace: { type: 'id' }, node: { type: 'text' } },
  sums: { weight: 'Of all resources', disks: 'Of virtual machines' },
  indexes: ['node'],
  from: ({ namespace, data: { node, type, resourceId } }) => [
    { namespace, node, weight: weightOf(resourceId), disks: type === 'vm' ? 2 : 0 },
  ],
});

const zones = defineProjection({
  name: 'used_zone',
  about: 'The zone of each resource that is in one',
  version: 1,
  of: ['resource'],
  columns: { zone: { type: 'text' }, hasDisks: { type: 'boolean' } },
  indexes: ['zone'],
  from: ({ data: { type, labels } }) =>
    labels['zone'] === undefined ? [] : [{ zone: labels['zone'], hasDisks: type === 'vm' }],
});

const ownDefinitions = (...projections: UntypedCustomProjection[]) => [
  ...allDefinitions(),
  ...compileKinds([], true, undefined, projections).projections,
];

let postgres: TestDatabase;
let log: AppliedLog;
let schema: string;
let nodes: ProjectedNode[];

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());
beforeEach(() => {
  log = new AppliedLog(partitionsUpTo(4));
  schema = schemaName();
  nodes = [];
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await nodes[0]?.dispose();
});

/** Starts a node whose application defines the given projections. */
function start(
  projections: readonly UntypedCustomProjection[] = [load, zones],
  options: Partial<ProjectedNodeOptions> = {},
): ProjectedNode {
  const definitions = ownDefinitions(...projections);
  const node = new ProjectedNode({ url: postgres.url, schema, log, definitions, ...options });
  nodes.push(node);
  return node;
}

/** Waits until the schema records that the tables match this node's projections. */
const known = (node: ProjectedNode): Promise<unknown> =>
  eventually('its tables are known to be as it has them', async () => {
    return (await node.sql('SELECT FROM schema_node WHERE fits')).length > 0;
  });

/** The tables are live before the automatic job that has built them has saved its final state. */
async function untilBuilt(node: ProjectedNode): Promise<void> {
  await node.settled();
  await eventually('the first build ends', () => !node.projections.jobs.isBusy('node_load'));
}

/** Computes the expected sums from the records, independently of the code under test. */
function expected(): object[] {
  const sums = new Map<string, [records: bigint, weight: bigint, disks: bigint]>();
  for (const { kind, value } of log.records.values()) {
    if (kind !== 'resource') continue;
    const node = String(value['node']);
    const [records, weight, disks] = sums.get(node) ?? [0n, 0n, 0n];
    const isMachine = value['type'] === 'vm';
    const added = weight + BigInt(weightOf(String(value['resourceId'])));
    sums.set(node, [records + 1n, added, disks + (isMachine ? 2n : 0n)]);
  }
  return [...sums].sort().map(([node, [records, weight, disks]]) => {
    const row = { records: `${records}`, weight: `${weight}`, disks: `${disks}` };
    return { namespace: 'prod', node, ...row };
  });
}

async function proven(node: ProjectedNode): Promise<void> {
  await node.proven();
  expect(await node.sql('SELECT * FROM node_load ORDER BY node')).toEqual(expected());
  const inZones = [...log.records.values()].filter(
    ({ kind, value }) => kind === 'resource' && 'zone' in (value['labels'] as object),
  );
  const rows = await node.sql('SELECT namespace, id, zone, has_disks FROM used_zone ORDER BY id');
  expect(rows).toEqual(
    inZones
      .sort((one, other) => (one.key < other.key ? -1 : 1))
      .map(({ namespace, key: id, value }) => {
        const { zone } = value['labels'] as { zone: string };
        return { namespace, id, zone, has_disks: value['type'] === 'vm' };
      }),
  );
}

describe(`tables of an application (METAD_SEED=${testSeed})`, () => {
  it('equal a fold of the records, whenever their writer is stopped', async () => {
    const random = seededRandom(testSeed);
    for (let round = 0; round < 6; round += 1) {
      const node = start();
      for (let part = 0; part < 8; part += 1) {
        node.work(round * 10 + part, 60, 80);
        await pause(random.below(20));
      }
      if (round < 5) await node.stop();
      else await proven(node);
    }
  });

  it('equal a fold of the records when three nodes all act as the leader', async () => {
    const all = ['n1', 'n2', 'n3'].map((node) =>
      start([load, zones], { node, leaderOf: () => node }),
    );
    for (let round = 0; round < 30; round += 1) {
      appendWorkload(log, round, 60, 80);
      for (const node of all) node.catchUp();
      await pause(5);
    }
    for (const node of all) await proven(node);
    expect(all.flatMap(({ troubles }) => troubles)).toEqual([]);
  });

  it('are rebuilt from the log and from a snapshot', async () => {
    const node = start();
    node.work(1, 900);
    await untilBuilt(node);
    for (const source of ['log', 'snapshot'] as const) {
      const options = { source, throttle: null, activate: true, compareWithLive: true };
      const job = await node.projections.jobs.rebuild('node_load', options);
      node.work(2, 200);
      expect(await node.finished(job)).toMatchObject({
        state: 'done',
        report: { equalsLive: true },
      });
    }
    await proven(node);
  });

  it('are verified: manual changes are reported, and a rebuild fixes them', async () => {
    const node = start();
    node.work(1, 600);
    await untilBuilt(node);
    const { jobs } = node.projections;
    const at = `node = 'node-1' AND partition = 2`;
    await node.sql(`UPDATE node_load_v1 SET weight = weight + 4294967296 WHERE ${at};
      UPDATE node_load_v1 SET records = records + 1, disks = disks - 1 WHERE partition = 3
        AND node = 'node-2';
      DELETE FROM node_load_v1 WHERE node = 'node-3' AND partition = 4;
      INSERT INTO node_load_v1 (namespace, node, records, weight, disks, partition)
        VALUES ('prod', 'ghost', 1, 0, 0, 1)`);
    const verified = await node.finished(await jobs.verify('node_load'));
    const { verification } = verified.report as { verification: { differences: object[] } };
    const key = (name: string) => ['prod', name];
    expect(verified.reason).toBe('rows differ');
    expect(verification.differences).toMatchObject([
      { partition: 1, key: key('ghost'), difference: 'unexpected' },
      { partition: 2, key: key('node-1'), difference: 'changed', columns: ['weight'] },
      { partition: 3, key: key('node-2'), difference: 'changed', columns: ['records', 'disks'] },
      { partition: 4, key: key('node-3'), difference: 'missing' },
    ]);
    const options = { source: 'snapshot', throttle: null, activate: true } as const;
    await node.finished(await jobs.rebuild('node_load', { ...options, compareWithLive: true }));
    await proven(node);
  });

  it('are rebuilt for a new version of the projection function', async () => {
    const first = start();
    first.work(1, 400);
    await first.settled();
    await first.stop();
    const counted = defineProjection({
      name: 'node_load',
      about: 'What there is of each type',
      version: 2,
      of: ['resource'],
      key: { type: { type: 'text' } },
      sums: {},
      from: ({ data: { type = 'none' } }) => [{ type }],
    });
    const second = start([counted]);
    await second.becomes('node_load', { version: 2, state: 'live' });
    const types = [...log.records.values()]
      .filter(({ kind }) => kind === 'resource')
      .map(({ value }) => value['type'] ?? 'none');
    const rows = ['none', 'vm'].map((type) => {
      return { type, records: String(types.filter((one) => one === type).length) };
    });
    expect(await second.sql('SELECT * FROM node_load ORDER BY type')).toEqual(rows);
    // The removed projection is dropped, so it cannot block a reader that waits for a position.
    await eventually('the other view is gone', async () => {
      const views = await second.sql(`SELECT to_regclass('used_zone') AS view`);
      expect(views).toEqual([{ view: null }]);
      return true;
    });
    // A node that still runs the previous application leaves the tables to the newer node.
    await known(second);
    const older = start([load], { node: 'n2', leaderOf: () => 'n2' });
    await older.becomes('node_load', { version: 2, state: 'detached' });
    older.work(3, 100);
    second.catchUp();
    await second.becomes('node_load', { version: 2, state: 'live', lagEntries: 0 });
  });

  it('stay unchanged until the last node of the previous application has stopped', async () => {
    const leaderOf = (): string => 'n1';
    const earlier = start([load], { node: 'n1', leaderOf });
    earlier.work(1, 300);
    await known(earlier);
    const next = start([zones], { node: 'n2', leaderOf });
    const reason =
      'the tables cannot be rebuilt yet: nodes that run a different binary still use them';
    await next.becomes('used_zone', { state: 'detached', reason });
    earlier.work(2, 300);
    await earlier.proven();
    expect(await earlier.sql('SELECT * FROM node_load ORDER BY node')).toEqual(expected());
    await earlier.stop();
    next.catchUp();
    await next.proven();
    await eventually('the table that nobody has is gone', async () => {
      const [found] = await next.sql(`SELECT to_regclass('node_load') AS view`);
      return found?.['view'] === null;
    });
  });

  it('are kept when a node whose application lacks them joins', async () => {
    const next = start([load, zones], { node: 'n1', leaderOf: () => 'n1' });
    next.work(1, 300);
    await known(next);
    const earlier = start([load], { node: 'n2', leaderOf: () => 'n1' });
    await earlier.settled();
    // By now the node has checked for unused tables to drop.
    await earlier.stop();
    next.work(2, 300);
    await next.proven();
    expect(next.status('used_zone')).toMatchObject({ version: 1, state: 'live' });
  });

  it('halt only the projection whose function fails, and report the reason', async () => {
    const strict = defineProjection({
      name: 'node_load',
      about: 'Disks of each node',
      version: 1,
      of: ['resource'],
      key: { node: { type: 'text' } },
      sums: { disks: 'As its labels say' },
      from: ({ data: { node, labels } }) => [{ node, disks: Number(labels['disks'] ?? 0) }],
    });
    const first = start([zones, strict]);
    first.work(1, 100);
    await first.settled();
    log.append(asPartitionId(1), assigned('t1', 'odd', 'n1', { labels: { disks: 'two' } }));
    first.work(2, 100);
    const reason = 'ROWS_UNFIT: disks must be a whole number';
    const where = 'projection node_load failed on ResourceAssigned of t1/odd';
    await first.becomes('node_load', { state: 'halted', reason: `${where}: ${reason}` });
    for (const name of ['resource', 'used_zone', 'history']) {
      await first.becomes(name, { state: 'live', lagEntries: 0 });
    }
    await first.stop();
    // A new table and a table that is being rebuilt report the same reason.
    const second = start([
      { ...strict, version: 2 },
      { ...strict, name: 'disks' },
    ]);
    await eventually('both say why', () => {
      const [changed, added] = ['node_load', 'disks'].map((name) => second.status(name));
      expect(added).toMatchObject({ state: 'detached', version: 0 });
      expect(changed).toMatchObject({ state: 'detached', version: 1 });
      for (const status of [changed, added]) expect(status?.reason).toContain(reason);
      return true;
    });
    await second.becomes('resource', { state: 'live', lagEntries: 0 });
  });

  it('are in the script that a DBA runs', async () => {
    const script = await generateSchemaSetupScript(ownDefinitions(load, zones), {
      schema,
      role: null,
    });
    await execute(postgres.url, script);
    const node = start();
    node.work(1, 300);
    await proven(node);
    expect(node.status('node_load')?.version).toBe(1);
  });
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import {
  cell,
  cluster,
  org,
  withBrokers,
} from '../../../libs/state-machine/src/testing/control-plane.js';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

// The tests share one cluster and run in order. After each, every remainder must equal the sum over the records.

const CELLS = ['a', 'b', 'c'];
const random = seededRandom(1);
const pick = (list) => list[random.below(list.length)];
let nodes: TestCluster;

const command = (name, data, options?) => nodes.client.command(name, data, options);
const list = async (plural) =>
  (await nodes.client.query(`List${plural}`, {})).items.map(({ data }) => data);

async function metactl(...args) {
  const run = await nodes.metactl(
    [...args, '-n', 'prod'].slice(0, args[0] === 'kind' ? -2 : undefined),
  );
  expect(run).toMatchObject({ code: 0 });
  return run.out + run.err;
}

function fileOf(name, text) {
  writeFileSync(join(nodes.folder, name), text);
  return join(nodes.folder, name);
}

const applyKinds = (...kinds) =>
  metactl('kind', 'apply', '-f', fileOf('kinds.json', JSON.stringify(kinds)));

/** Lets 16 callers compete for too little room until `work` has ended. */
async function duringRaces(work) {
  let [isRunning, accepted] = [true, 0];
  const race = async () => {
    while (isRunning || accepted < 50) {
      const key = { org: pick(['acme', 'globex']), name: `c${random.below(6)}` };
      const sending = pick([
        () => command('PutCluster', { ...key, cell: pick(CELLS), brokers: 1 + random.below(4) }),
        () => command('PatchCluster', { ...key, cell: pick(CELLS), movingTo: null }),
        () => command('DeleteCluster', key),
      ]);
      await sending().then(
        () => (accepted += 1),
        (error) => expect(['RULE_VIOLATED', 'NOT_FOUND']).toContain(error.code),
      );
    }
  };
  await Promise.all([
    work().finally(() => (isRunning = false)),
    ...Array.from({ length: 16 }, race),
  ]);
}

async function fillTwoCells() {
  for (const { org, name } of await list('Clusters')) await command('DeleteCluster', { org, name });
  for (const name of ['a', 'b'])
    await command('PutCluster', { org: 'acme', name, cell: name, brokers: 6 });
}

/** Swaps the clusters of `fillTwoCells`. */
const swap = (options?) =>
  nodes.client.transaction(
    [
      ['a', null],
      ['b', 'a'],
      ['a', 'b'],
    ].map(([name, cell]) => ({ command: 'PatchCluster', data: { org: 'acme', name, cell } })),
    options,
  );

const placements = async () => (await list('Clusters')).map(({ name, cell }) => name + cell);

beforeAll(async () => {
  const env = { METAD_GATHERED_NAMESPACES: 'prod' };
  nodes = await TestCluster.start({ nodes: 3, partitions: 2, database: true, env });
  await applyKinds(cluster, cell, org);
  for (const name of ['acme', 'globex']) await command('PutOrg', { org: name, clusters: 4 });
  for (const name of CELLS) await command('PutCell', { cell: name, slots: 6 });
});
afterAll(() => nodes.close());

afterEach(async () => {
  const clusters = await eventually('the tables are readable', () => list('Clusters'));
  for (const { cell: id, slots, freeSlots } of await list('Cells')) {
    const uses = clusters.flatMap((one) =>
      [one.cell, one.movingTo].map((to) => (to === id ? one.brokers : 0)),
    );
    expect([id, freeSlots]).toEqual([id, uses.reduce((free, used) => free - used, slots)]);
    expect(freeSlots).toBeGreaterThanOrEqual(0);
  }
  for (const { org: id, clustersLeft } of await list('Orgs'))
    expect([id, clustersLeft]).toEqual([id, 4 - clusters.filter((one) => one.org === id).length]);
});

it('keeps the remainders through races and the death of the leader', () =>
  duringRaces(async () => {
    const leader = await nodes.busiest();
    await nodes.node(leader).kill();
    await nodes.launch(leader).ready();
  }));

it('computes them again while the rule changes under races', () =>
  duringRaces(async () => {
    await applyKinds(withBrokers('cell.freeSlots'));
    await applyKinds(cluster);
  }));

it('rejects a record in a spread namespace', async () => {
  const spread = nodes.client.in('spread');
  await spread.command('PutOrg', { org: 'acme', clusters: 1 });
  await expect(
    spread.command('PutCluster', { org: 'acme', name: 'x', brokers: 1 }),
  ).rejects.toMatchObject({
    details: { rule: 'namespace-gathered' },
  });
});

it('returns the room at an expiry and in a cascade', async () => {
  await fillTwoCells();
  await command('PutCluster', { org: 'globex', name: 'x', cell: 'c', brokers: 6 });
  await command('PatchCluster', { org: 'acme', name: 'a', ttlMs: 1_000 });
  await command('DeleteOrg', { org: 'globex' });
  await eventually('one cluster remains', async () => (await placements()).join() === 'bb');
  await eventually('the organization is gone', async () => (await list('Orgs')).length === 1);
});

it('undoes a swap between full cells, although a kind change has rewritten the records', async () => {
  await fillTwoCells();
  await command('PutCell', { cell: 'c', slots: 7 });
  const since = new Date(Date.now() + 1);
  await eventually('time has passed', () => Date.now() > since.getTime());
  await swap({ meta: { actor: 'script' } });
  const double = { type: 'integer', from: 'self.brokers * 2' };
  await applyKinds({ ...cluster, fields: { ...cluster.fields, double } });
  await nodes.settled();
  const rewrites = await nodes.rows(
    'n1',
    "SELECT FROM change WHERE command_id::text LIKE '6d657461-6400-8%' AND kind = 'cluster'",
  );
  expect(rewrites).toHaveLength(2);
  await metactl('undo', '--since', since.toISOString(), '--actor', 'script', '--apply', '--yes');
  expect(await placements()).toEqual(['aa', 'bb']);
});

it('applies a swap, and imports moves that wait for each other', async () => {
  const exported = fileOf(
    'before.json',
    JSON.stringify((await list('Clusters')).map((data) => ({ kind: 'cluster', data }))),
  );
  await swap();
  await metactl('apply', '-f', exported);
  expect(await placements()).toEqual(['aa', 'bb']);
  const moves = ['ac', 'ba', 'ab'].map(([name, cell]) =>
    JSON.stringify({ command: 'PatchCluster', data: { org: 'acme', name, cell } }),
  );
  await metactl('import', fileOf('moves.ndjson', moves.join('\n')));
  expect(await placements()).toEqual(['ab', 'ba']);
});

it('keeps them in a restore with another layout, which must not spread the records', async () => {
  const backup = join(nodes.folder, 'backup');
  expect(await nodes.metactl(['backup', 'create', backup])).toMatchObject({ code: 0 });
  for (const name of nodes.nodes) await nodes.stop(name);
  const METAD_DATA_DIR = join(nodes.folder, 'restored');
  const env = {
    METAD_NODE: 'n1',
    METAD_MEMBERS: 'n1',
    METAD_CLUSTER: nodes.broker.cluster,
    METAD_DATA_DIR,
  };
  const restore = async (gathered) => {
    const flags = ['--partitions', '3', '--gather', gathered, '--drop-history'];
    const run = new ProcessUnderTest(currentBuild.node, ['restore', backup, ...flags], env);
    return [await run.exited(), run.text];
  };
  expect(await restore('none')).toEqual([
    expect.any(Number),
    expect.stringContaining('add prod to --gather'),
  ]);
  expect(await restore('prod=3')).toEqual([0, expect.any(String)]);
  await nodes.launch('n1', { env, members: ['n1'] }).ready();
  const grow = { org: 'acme', name: 'a', brokers: 7 };
  await eventually('the rule holds', () =>
    command('PatchCluster', grow, { timeoutMs: 500 }).then(
      () => false,
      (error) => error.details.rule === 'capacity',
    ),
  );
  await command('PatchCluster', { ...grow, cell: 'c' });
});

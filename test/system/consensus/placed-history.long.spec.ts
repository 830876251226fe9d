import { readdirSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parseLogPosition } from '@metad/contract';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { currentBuild } from '../../fixtures/releases.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// The tests run in order on one cluster with four nodes, two partitions and three replicas of each.

const members = ['n1', 'n2', 'n3', 'n4'];

interface Replica {
  readonly partition: number;
  readonly firstIndex: number;
  readonly appliedIndex: number;
  readonly voters: string[];
  readonly learners: string[];
}

let cluster: TestCluster;
let written = 0;
/** The horizon of partition 1 after its history has been trimmed. */
let horizon = 0;
let backup: string;
/** The subject prefix of metactl and of the nodes that are launched next. */
let prefix: string;

const othersThan = (...names: string[]) => members.filter((name) => !names.includes(name));

const launch = (name: string) =>
  cluster.launch(name, {
    env: {
      METAD_PARTITIONS: '2',
      METAD_REPLICAS: '3',
      METAD_SUBJECT_PREFIX: prefix,
      METAD_SNAPSHOT_ENTRIES: '40',
    },
  });

async function start(...names: string[]): Promise<void> {
  for (const name of names) launch(name);
  await cluster.ready(...names);
}

/** Repeats a command until it ends as expected, because leaders and peers can be slow. */
const metactl = (line: string, expected = /^exit 0/) =>
  eventually(`metactl ${line} prints ${String(expected)}`, async () => {
    const env = { METAD_SUBJECT_PREFIX: prefix };
    const { code, out, err } = await runMetactl(cluster.broker.url, line.split(' '), env);
    const text = `exit ${code}: ${out}${err}`;
    if (!expected.test(text)) throw new Error(text);
    return out || text;
  });

const write = (count: number) =>
  Promise.all(
    Array.from({ length: count }, () =>
      cluster.client.command('PlaceTenant', { tenantId: `t${(written += 1)}`, cell: 'c' }),
    ),
  );

async function replicaOn(node: string, partition: number): Promise<Replica | undefined> {
  const { items } = await cluster.admin(node, 'partition.describe');
  return (items as Replica[]).find((replica) => replica.partition === partition);
}

async function holdersOf(partition: number, among = members): Promise<string[]> {
  const replicas = await Promise.all(among.map((node) => replicaOn(node, partition)));
  return among.filter((_node, at) => replicas[at] !== undefined);
}

/** Writes until every holder of partition 1 has compacted its log beyond `index`. */
const compactBeyond = (index: number) =>
  eventually('the logs are compacted', async () => {
    await write(40);
    const replicas = await Promise.all(members.map((node) => replicaOn(node, 1)));
    return replicas.every((replica) => replica === undefined || replica.firstIndex > index);
  });

/** Lists a node's snapshot and archive files of partition 1. */
const filesOn = (node: string) =>
  ['snapshots', 'archive']
    .flatMap((folder) => readdirSync(join(cluster.disk(node), folder)))
    .filter((name) => name.startsWith('p1.'));

/** Moves partition 1 to `target`, and runs `meanwhile` repeatedly until the move has settled. */
async function move(target: string[], meanwhile: () => Promise<unknown>): Promise<void> {
  const [asked = ''] = target;
  const reply = await cluster.admin(asked, 'partition.pin', { partition: 1, voters: target });
  expect(reply).not.toHaveProperty('error');
  await eventually('the move has settled', async () => {
    await meanwhile();
    const { items } = await cluster.admin(asked, 'cluster.replicas');
    const [first] = items as { replicas: string[]; moving: boolean }[];
    return !first?.moving && first?.replicas.join() === target.join();
  });
}

async function expectRetainedHistoryOn(node: string): Promise<void> {
  const { partitions, bases } = await cluster.admin(node, 'log.holdings', { partitions: [1] });
  expect(bases).toEqual([[1, horizon]]);
  expect(partitions).toEqual([
    [1, expect.any(Number), expect.any(Number), [[horizon + 1, expect.any(Number)]]],
  ]);
}

async function expectAllRecords(): Promise<void> {
  for (let at = 1; at <= written; at += 1) {
    const { item } = await cluster.client.query('GetTenant', { tenantId: `t${at}` });
    expect(item.data.cell).toBe('c');
  }
}

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: members, env: SPREAD });
  prefix = cluster.broker.prefix;
  backup = join(cluster.folder, 'backup');
  await start(...members);
});
afterAll(() => cluster.close());

describe('a cluster with a replication factor', () => {
  let first: string[];
  let outsider: string;
  let leaver: string;
  let survivor: string;
  let dead: string[];
  /** A tenant in partition 2, which keeps its majority. */
  let tenantId: string;

  const rescue = () => join(cluster.folder, 'rescue');
  const planFile = () => join(cluster.folder, 'plan.json');
  const planning = () => `recover plan --node ${outsider} --dead ${dead.join()}`;
  const applying = () =>
    `recover apply ${planFile()} ${rescue()} --node ${outsider} --i-accept-loss`;

  it('is backed up and read through a node that lacks a partition', async () => {
    first = await holdersOf(1);
    expect([first.length, (await holdersOf(2)).length]).toEqual([3, 3]);
    [outsider, leaver] = [othersThan(...first)[0]!, first[0]!];
    await compactBeyond(20);
    await metactl(`backup create ${backup} --node ${outsider}`);
    await metactl(`backup verify ${backup} --replay`);
    const { snapshot, index } = await cluster.admin(outsider, 'backup.mark', { partition: 1 });
    const request = { partition: 1, index: snapshot.meta.index, first: 0 };
    expect((await cluster.admin(outsider, 'backup.chunks', request)).chunks).not.toEqual([]);
    const read = await cluster.admin(outsider, 'log.read', { partition: 1, from: index, limit: 1 });
    expect(read).toHaveProperty('items');
    await metactl('check history');
  });

  it('checks the records of every partition before it changes a kind', async () => {
    const apply = (max: number) =>
      cluster.admin(outsider, 'kind.apply', {
        written: {
          kind: 'pool',
          about: 'Pools',
          key: ['name'],
          fields: { size: { type: 'integer', max } },
        },
      });
    expect(await apply(9)).not.toHaveProperty('error');
    for (let at = 0; at < 12; at += 1)
      await cluster.client.command('PutPool', { name: `p${at}`, size: 7 });
    expect(JSON.stringify(await apply(5))).toMatch(/records? stands? in the way/);
    expect(await apply(8)).not.toHaveProperty('error');
  });

  it('moves the base and the archive with a replica, while the old node is down', async () => {
    await metactl('retention trim --before now --yes --wait');
    const { horizons } = await cluster.admin(leaver, 'log.holdings', { partitions: [1] });
    horizon = horizons[0][1];
    await compactBeyond(horizon + 20);
    await metactl(`backup create ${backup}`);
    expect(filesOn(leaver)).not.toEqual([]);
    await cluster.stop(leaver);
    await move(othersThan(leaver), () =>
      Promise.all([write(2), metactl(`backup create ${backup}`)]),
    );
    await expectRetainedHistoryOn(outsider);
    await metactl(`backup verify ${backup} --replay`);

    await start(leaver);
    await eventually('the old replica is deleted', async () => {
      return (await replicaOn(leaver, 1)) === undefined && filesOn(leaver).length === 0;
    });
    await metactl('check history');
  });

  it('opens the same replicas after all nodes were killed', async () => {
    await Promise.all(members.map((name) => cluster.kill(name)));
    await start(...members);
    expect(await holdersOf(1)).toEqual(othersThan(leaver));
    expect(filesOn(leaver)).toEqual([]);
  });

  it('returns a replica to the node that had deleted it', async () => {
    await move(first, () => write(2));
    await expectRetainedHistoryOn(leaver);
    await eventually('the old replica is deleted', async () => {
      return (await replicaOn(outsider, 1)) === undefined && filesOn(outsider).length === 0;
    });
  });

  it('is not recovered while a client writes to a partition that has a majority', async () => {
    // The moves of partition 1 can cause moves of partition 2 that even out the replicas.
    const second = await eventually('partition 2 has stopped moving', async () => {
      const { settled } = await cluster.admin(outsider, 'cluster.replicas');
      const holders = await holdersOf(2);
      return settled === true && holders.length === 3 && holders.includes(outsider) && holders;
    });
    survivor = second.find((name) => name !== outsider)!;
    dead = othersThan(outsider, survivor);
    await cluster.admin(outsider, 'partition.pin', { partition: 0, voters: second });
    await eventually('the same nodes vote in partition 0', async () => {
      const replicas = await Promise.all(second.map((node) => replicaOn(node, 0)));
      return replicas.every(
        ({ voters, learners }) =>
          [...voters].sort().join() === second.join() && learners.length === 1,
      );
    });
    let candidates = 0;
    await eventually('a tenant belongs to partition 2', async () => {
      tenantId = `writer${(candidates += 1)}`;
      const { position } = await cluster.client.command('PlaceTenant', { tenantId, cell: 'c' });
      return parseLogPosition(position).indexes.has(2);
    });
    await cluster.settled();
    await cluster.kill(...dead);

    await metactl(planning(), /Partitions 0, 2 still accept commands/);
    await writeFile(planFile(), await metactl(planning()));
    await cluster.client.command('PlaceTenant', { tenantId, cell: 'after-the-plan' });
    await metactl(
      applying(),
      /clients have written to partitions 2\. Stop .* METAD_SUBJECT_PREFIX/,
    );
    await cluster.client.command('PlaceTenant', { tenantId, cell: 'last' });
  });

  it('is recovered only if every partition has a surviving replica', async () => {
    await cluster.kill(survivor);
    const lost = new RegExp(
      `no surviving node has a replica of partition 1 \\(placed on ${first.join(', ')}\\)`,
    );
    await metactl(`recover inspect --node ${outsider}`, lost);
    await metactl(`recover plan --node ${outsider} --dead ${first.join()}`, lost);
  });

  it('is recovered with all acknowledged writes under another subject prefix', async () => {
    await cluster.kill(outsider);
    prefix = `rescue-${cluster.broker.prefix}`;
    [outsider, survivor].forEach(launch);
    await metactl(`${planning()},n9`, /n9 .* not among the members/);
    await writeFile(planFile(), await metactl(planning()));
    // Elections add entries to the log, but do not invalidate the plan.
    for (const name of [outsider, survivor])
      await metactl(`partition transfer 2 ${name} --node ${outsider}`);
    await eventually('the recovery has saved the data', async () => {
      await rm(rescue(), { recursive: true, force: true });
      expect(await metactl(applying(), /^exit/)).toContain('metad restore');
      return true;
    });

    await cluster.stop(outsider, survivor);
    prefix = cluster.broker.prefix;
    for (const name of members) await rm(cluster.disk(name), { recursive: true });
    const restoring = new ProcessUnderTest(currentBuild.node, ['restore', rescue()], {
      METAD_NODE: 'n1',
      METAD_MEMBERS: members.join(','),
      METAD_CLUSTER: cluster.broker.cluster,
      METAD_DATA_DIR: cluster.disk('n1'),
    });
    expect([await restoring.exited(), restoring.text]).toEqual([0, expect.any(String)]);
    await start('n1');
    await expectAllRecords();
    expect((await cluster.client.query('GetTenant', { tenantId })).item.data.cell).toBe('last');
  });

  it('spreads its replicas and their history again after a restore', async () => {
    await start(...othersThan('n1'));
    await eventually('both partitions have three replicas', async () => {
      const { settled } = await cluster.admin('n1', 'cluster.replicas');
      const holders = [await holdersOf(1), await holdersOf(2)];
      return settled === true && holders.every(({ length }) => length === 3);
    });
    for (const node of await holdersOf(1)) await expectRetainedHistoryOn(node);
    await metactl('check history');
  });
});

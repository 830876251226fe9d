import { readdirSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { runMetactl } from '../fixtures/cli/metactl.js';
import { eventually } from '../fixtures/eventually.js';
import { ProcessUnderTest } from '../fixtures/process-under-test.js';
import { currentBuild } from '../fixtures/releases.js';
import { TestCluster } from '../fixtures/cluster/test-cluster.js';

// The tests run in order on one cluster with four nodes, two partitions and three replicas of each.

const members = ['n1', 'n2', 'n3', 'n4'];

interface Replica {
  readonly partition: number;
  readonly firstIndex: number;
  readonly appliedIndex: number;
}

let cluster: TestCluster;
let written = 0;
/** The horizon of partition 1 after its history has been trimmed. */
let horizon = 0;
let backup: string;

const othersThan = (...names: string[]) => members.filter((name) => !names.includes(name));

const launch = (name: string) =>
  cluster.launch(name, {
    env: {
      METAD_PARTITIONS: '2',
      METAD_REPLICAS: '3',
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
    const env = { METAD_SUBJECT_PREFIX: cluster.broker.prefix };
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
  cluster = await TestCluster.open({ nodes: members });
  backup = join(cluster.folder, 'backup');
  await start(...members);
});
afterAll(() => cluster.close());

describe('a cluster with a replication factor', () => {
  let first: string[];
  let outsider: string;
  let leaver: string;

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

  it('is recovered only if every partition has a surviving replica', async () => {
    // The moves of partition 1 can cause moves of partition 2 that even out the replicas.
    const second = await eventually('partition 2 has stopped moving', async () => {
      const { settled } = await cluster.admin(outsider, 'cluster.replicas');
      const holders = await holdersOf(2);
      return settled === true && holders.length === 3 && holders.includes(outsider) && holders;
    });
    const survivor = othersThan(...second)[0]!;
    const dead = othersThan(outsider, survivor);
    await cluster.admin(survivor, 'backup.mark', { partition: 1 });
    await cluster.admin(outsider, 'backup.mark', { partition: 2 });
    await Promise.all(first.map((name) => cluster.kill(name)));
    const lost = new RegExp(
      `no surviving node has a replica of partition 1 \\(placed on ${first.join(', ')}\\)`,
    );
    await metactl(`recover inspect --node ${outsider}`, lost);
    await metactl(`recover plan --node ${outsider} --dead ${first.join()}`, lost);

    launch(survivor);
    await metactl(
      `recover plan --node ${outsider} --dead ${dead.join()},n9`,
      /n9 .* not among the members/,
    );
    const [plan, rescue] = [join(cluster.folder, 'plan.json'), join(cluster.folder, 'rescue')];
    await eventually('the recovery has saved the data', async () => {
      await writeFile(plan, await metactl(`recover plan --node ${outsider} --dead ${dead.join()}`));
      const applying = `recover apply ${plan} ${rescue} --node ${outsider} --i-accept-loss`;
      await rm(rescue, { recursive: true, force: true });
      return /metad restore/.test(
        await metactl(applying, /^exit 0|has changed since the plan|already contains/),
      );
    });

    await cluster.stop(outsider, survivor);
    for (const name of members) await rm(cluster.disk(name), { recursive: true });
    const restoring = new ProcessUnderTest(currentBuild.node, ['restore', rescue], {
      METAD_NODE: 'n1',
      METAD_MEMBERS: members.join(','),
      METAD_CLUSTER: cluster.broker.cluster,
      METAD_DATA_DIR: cluster.disk('n1'),
    });
    expect([await restoring.exited(), restoring.text]).toEqual([0, expect.any(String)]);
    await start('n1');
    await expectAllRecords();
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

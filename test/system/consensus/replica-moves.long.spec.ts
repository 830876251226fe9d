import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { ClusterReplicasReply } from '@metad/client';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// The tests run in order on one cluster with four partitions, while a client keeps writing.

const founders = ['n1', 'n2', 'n3', 'n4'];

let cluster: TestCluster;
let written = 0;
let isWriting = true;
let writer: Promise<void>;

const launch = (name: string, settings: NodeJS.ProcessEnv = {}) =>
  cluster.launch(name, {
    env: {
      METAD_PARTITIONS: '4',
      METAD_SNAPSHOT_ENTRIES: '40',
      ...settings,
    },
  });

async function write(): Promise<void> {
  while (isWriting) {
    await cluster.client.command('PlaceTenant', { tenantId: `t${written}`, cell: 'c' });
    written += 1;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

const replicas = async (body: object = {}) =>
  (await cluster.admin('n1', 'cluster.replicas', body)) as unknown as ClusterReplicasReply;

/** Repeats an operation until it is accepted, because a busy node can seem to be down. */
const accepted = (operation: string, body: object) =>
  eventually(`${operation} is accepted`, async () => {
    const reply = await cluster.admin('n1', operation, body);
    expect(reply).not.toHaveProperty('error');
    return reply;
  });

/**
 * Waits until all moves have settled, the nodes hold as many replicas as `loads` says, and each
 * node has opened exactly its replicas. Returns the nodes of each partition.
 */
const settledWith = (loads: Record<string, number>) =>
  eventually('the replicas have settled', async () => {
    const { settled, items } = await replicas();
    if (!settled) throw new Error(JSON.stringify(items));
    for (const [node, load] of Object.entries(loads)) {
      const placed = items.filter((item) => item.replicas.includes(node));
      const open = (await cluster.admin(node, 'partition.describe')).items as {
        partition: number;
      }[];
      expect(placed).toHaveLength(load);
      expect(open.map(({ partition }) => partition)).toEqual([
        0,
        ...placed.map((one) => one.partition),
      ]);
    }
    return items.map((item) => item.replicas);
  });

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: founders, env: SPREAD });
  for (const name of founders) launch(name, name === 'n4' ? { METAD_TABLES: 'own' } : {});
  await cluster.ready(...founders);
  writer = write();
  writer.catch(() => undefined); // The last test reports a failure of the writer.
});
afterAll(async () => {
  isWriting = false;
  await cluster.close();
});

describe('the replicas of a running cluster', () => {
  const even = { n1: 3, n2: 3, n3: 3, n4: 3 };

  it('stay everywhere while a member has its own tables', async () => {
    const rejection = { details: { rule: 'replicas-need-shared-tables', nodes: ['n4'] } };
    await eventually('the factor is rejected', async () => {
      expect(await replicas({ factor: 3, dryRun: true })).toMatchObject({ error: rejection });
      return true;
    });
    expect(await replicas({ factor: 4 })).toMatchObject({ error: { code: 'INVALID_ARGUMENT' } });
    await cluster.stop('n4');
    await launch('n4').ready();
  });

  it('are reduced to three, but not by a dry run', async () => {
    const planned = await accepted('cluster.replicas', { factor: 3, dryRun: true });
    const move = { replicas: founders, moving: true, step: 'planned' };
    expect(planned).toMatchObject({ factor: 3, settled: false, items: [move, move, move, move] });
    expect(await replicas()).toMatchObject({ factor: 'all', settled: true });
    await accepted('cluster.replicas', { factor: 3 });
    await settledWith(even);
  });

  it('are not served by a member that restarts with its own tables', async () => {
    await cluster.stop('n4');
    const misconfigured = launch('n4', { METAD_TABLES: 'own' });
    await misconfigured.says(/replicas-need-shared-tables/);
    expect(await misconfigured.exited()).toBe(1);
    await launch('n4').ready();
  });

  it('are described and led through a node that does not hold them', async () => {
    const { partition, replicas: voters } = (await replicas()).items.find(
      (item) => !item.replicas.includes('n1'),
    )!;
    expect(await accepted('partition.replicas', { partition })).toMatchObject({ voters });
    await accepted('partition.transfer', { partition, to: voters[0] });
  });

  it('return to a replaced node, which must use the shared tables', async () => {
    const before = await settledWith(even);
    await cluster.kill('n3');
    expect(
      await cluster.admin('n1', 'partition.pin', { partition: 1, voters: ['n3'] }),
    ).toMatchObject({
      error: { details: { rule: 'cluster-keeps-quorum' } },
    });
    await rm(cluster.disk('n3'), { recursive: true });
    await accepted('member.replace', { node: 'n3' });
    const misconfigured = launch('n3', { METAD_TABLES: 'own' });
    await misconfigured.says(/replicas-need-shared-tables/);
    expect(await misconfigured.exited()).toBe(1);
    await eventually('the replicas wait for the node', async () => {
      const { items } = await replicas();
      return items.filter(({ step }) => step === 'awaiting-replacement').length === 3;
    });
    await launch('n3').ready();
    expect(await settledWith(even)).toEqual(before);
  });

  it('leave a removed node and spread to an added one', async () => {
    await accepted('member.remove', { node: 'n4' });
    await settledWith({ n1: 4, n2: 4, n3: 4 });
    await eventually('the node is gone', async () => {
      return ((await cluster.admin('n1', 'member.list')).items as unknown[]).length === 3;
    });
    await accepted('member.add', { node: 'n5' });
    await launch('n5').ready();
    await settledWith({ n1: 3, n2: 3, n3: 3, n5: 3 });
    const { items } = await cluster.admin('n5', 'member.list');
    expect(items).toContainEqual(expect.objectContaining({ node: 'n5', replicas: 3 }));
  });

  it('return to every node, with every write and the whole history', async () => {
    await accepted('cluster.replicas', { factor: 'all' });
    await settledWith({ n1: 4, n2: 4, n3: 4, n5: 4 });
    isWriting = false;
    await writer;
    await eventually('every node has the history', async () => {
      return (await cluster.admin('n1', 'log.copies')).copies === 4;
    });
    const found = Array.from({ length: written }, async (_, at) => {
      return (await cluster.client.query('GetTenant', { tenantId: `t${at}` })).item.data.cell;
    });
    expect(new Set(await Promise.all(found))).toEqual(new Set(['c']));
  });
});

import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { formatMultiPartitionPosition } from '@metad/contract';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

const first = ['n1', 'n2', 'n3'];
const all = [...first, 'n4', 'n5'];
const clients = 64;
const betweenMs = 200;
/** Number of data partitions that `TestCluster` has by default. */
const partitions = 2;

let cluster: TestCluster;

interface Member {
  readonly node: string;
  readonly state: string;
  readonly votes: number;
  readonly learns: number;
}

async function members(): Promise<readonly Member[]> {
  const { items } = await cluster.admin('_any', 'member.list');
  return items as readonly Member[];
}

/** Waits until exactly `names` replicate every partition, with `voters` voters in each. */
const settled = (names: readonly string[], voters: number) =>
  eventually(`${names.join()} are the members`, async () => {
    const found = await members();
    const votes = found.reduce((sum, one) => sum + one.votes, 0);
    const isWhole = found.every((one) => one.votes + one.learns === partitions + 1);
    const isRight = found.map(({ node }) => node).join() === names.join();
    return isWhole && isRight && votes === voters * (partitions + 1);
  });

/** Reassigns resources until stopped. Each resource is written by one client. */
class Load {
  private isOver = false;
  private readonly counts: Promise<number[]>;

  constructor() {
    this.counts = Promise.all(Array.from({ length: clients }, (_, at) => this.client(at)));
  }

  private async client(at: number): Promise<number> {
    let sent = 0;
    while (!this.isOver) {
      sent += 1;
      const data = { tenantId: `t${at}`, resourceId: 'r', node: `node-${sent}` };
      const { outcome } = await cluster.client.command('AssignResource', data);
      expect(outcome).toBe('applied');
      await pause(betweenMs);
    }
    return sent;
  }

  /** Asserts that exactly the acknowledged commands were applied, once each and in order. */
  async verify(): Promise<void> {
    this.isOver = true;
    const counts = await this.counts;
    const incarnation = cluster.client.position()?.split('.')[1] ?? '';
    const beginning = Array.from({ length: partitions }, (_, at) => [at + 1, 0] as const);
    const watch = cluster.client.watch(
      {},
      { from: formatMultiPartitionPosition(incarnation, beginning) },
    );
    const seen = counts.map((): unknown[] => []);
    for await (const message of watch) {
      if (message.event !== 'change') continue;
      seen[Number(message.id.split('/')[0]?.slice(1))]?.push(message.record?.data['node']);
      if (seen.every((list, at) => list.length >= (counts[at] ?? 0))) break;
    }
    watch.close();
    const expected = counts.map((count) =>
      Array.from({ length: count }, (_, at) => `node-${at + 1}`),
    );
    expect(seen).toEqual(expected);
  }
}

beforeEach(async () => {
  cluster = await TestCluster.open({ nodes: first, env: SPREAD });
  await cluster.start(...first);
});
afterEach(() => cluster.close());

describe('the members of a cluster', () => {
  it('grow to five and shrink to a different three, under load and while nodes are killed', async () => {
    const load = new Load();
    const n4 = cluster.launch('n4');
    await n4.says(/n4 is not a member yet; to accept it, run: metactl member add n4/);
    await eventually('it is seen to ask', async () =>
      (await members()).some(({ node, state }) => node === 'n4' && state === 'asks'),
    );
    for (const node of ['n4', 'n5']) await cluster.admin('_any', 'member.add', { node });
    cluster.launch('n5');
    await settled(all, 5);
    await cluster.kill('n1');
    cluster.launch('n1');
    await cluster.ready(...all);
    for (const node of ['n2', 'n3']) {
      await eventually(`${node} may go`, async () => {
        // A removal may have succeeded although its reply timed out.
        if ((await members()).every((member) => member.node !== node)) return true;
        const { error } = await cluster.admin('_any', 'member.remove', { node });
        if (error !== undefined) throw new Error(JSON.stringify(error));
        return true;
      });
    }
    await cluster.kill('n5');
    cluster.launch('n5');
    await settled(['n1', 'n4', 'n5'], 3);
    await load.verify();
    await cluster.settled(['n1', 'n4', 'n5']);
  });

  it('can replace a lost disk, and reject the old disk when it returns', async () => {
    const load = new Load();
    const refused = await cluster.admin('_any', 'member.replace', { node: 'n3' });
    expect(refused).toMatchObject({
      error: { code: 'RULE_VIOLATED', details: { rule: 'disk-still-there' } },
    });
    await cluster.kill('n3');
    const aside = join(cluster.folder, 'aside');
    await rename(cluster.disk('n3'), aside);
    const emptied = cluster.launch('n3');
    await emptied.says(
      /this disk is empty, but n3 is registered with a different disk.*metactl member replace n3/,
    );
    const prefix = { METAD_SUBJECT_PREFIX: cluster.broker.prefix };
    const replacing = ['member', 'replace', 'n3', '--wait'];
    expect(await runMetactl(cluster.broker.url, replacing, prefix)).toMatchObject({ code: 0 });
    // After `--wait` another node may fail safely, because the new disk votes in every partition.
    expect((await members()).map(({ votes }) => votes)).toEqual(first.map(() => partitions + 1));
    await cluster.ready('n3');
    await settled(first, 3);
    await cluster.settled(first);

    await cluster.kill('n3');
    await rename(cluster.disk('n3'), `${aside}-new`);
    await rename(aside, cluster.disk('n3'));
    const old = cluster.launch('n3');
    expect(await old.exited()).toBe(1);
    expect(old.text).toMatch(/reports that n3 is registered with a different disk/);

    await rm(cluster.disk('n3'), { recursive: true });
    await rename(`${aside}-new`, cluster.disk('n3'));
    cluster.launch('n3');
    await cluster.ready('n3');
    await load.verify();
    await cluster.settled(first);
  });

  it('cannot be removed if the cluster would lose its quorum', async () => {
    await cluster.kill('n1');
    const refused = await cluster.admin('_any', 'member.remove', { node: 'n2' });
    expect(refused).toMatchObject({
      error: { details: { rule: 'cluster-keeps-quorum', partitions: [0, 1, 2] } },
    });
    expect(await cluster.admin('_any', 'member.remove', { node: 'n9' })).toMatchObject({
      error: { code: 'NOT_FOUND' },
    });
  });
});

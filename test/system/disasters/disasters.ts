import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';

export const MEMBERS = ['n1', 'n2', 'n3'];
const metad = fileURLToPath(new URL('../../../dist/src/main.js', import.meta.url));

/** Data directories that were taken out of service together, by node name. */
export type RetiredDisks = ReadonlyMap<string, string>;

export const othersThan = (...names: string[]): string[] =>
  MEMBERS.filter((name) => !names.includes(name));

/** The manual's procedures for restoring a cluster, recovering it and replacing a member. */
export class Disasters {
  readonly retired: RetiredDisks[] = [];
  private paths = 0;

  constructor(private readonly cluster: TestCluster) {}

  newPath(name: string): string {
    return join(this.cluster.folder, `${name}-${(this.paths += 1)}`);
  }

  /** Runs metactl until it gives a final answer, expects success, and returns its output. */
  async metactl(...args: string[]): Promise<string> {
    const run = await this.cluster.metactl(args);
    if (run.code !== 0) throw new Error(`metactl ${args.join(' ')}: ${run.out}${run.err}`);
    return run.out;
  }

  /** Loses the whole cluster, and restores `backup` on the node `first`. */
  async restore(first: string, backup: string, at?: string): Promise<void> {
    await this.retire(...MEMBERS);
    await this.restoreAndGrow(first, backup, at);
  }

  /** Loses all nodes but `survivor`, and recovers the cluster from it. */
  async recover(survivor: string): Promise<void> {
    await this.cluster.settled();
    await this.untilHistoryIsCopied();
    const dead = othersThan(survivor);
    await this.retire(...dead);
    const [plan, rescue] = [this.newPath('plan'), this.newPath('rescue')];
    const planned = await eventually('a recovery plan', () =>
      this.metactl('recover', 'plan', '--node', survivor, '--dead', dead.join(',')),
    );
    await writeFile(plan, planned);
    await this.metactl('recover', 'apply', plan, rescue, '--node', survivor, '--i-accept-loss');
    await this.retire(survivor);
    await this.restoreAndGrow(survivor, rescue);
  }

  /** Loses one disk, and replaces the member. */
  async replace(name: string): Promise<void> {
    await this.untilHistoryIsCopied();
    await this.retire(name);
    await this.cluster.launch(name).says(/metactl member replace/);
    await this.metactl('member', 'replace', name, '--wait');
    await this.cluster.ready(name);
  }

  /**
   * Starts up to two nodes from retired disks in place of their current ones, so that the old disks
   * can be a majority. Expects them to exit, and then starts the current disks again.
   */
  async returnOldDisks(disks: RetiredDisks, names: readonly string[]): Promise<void> {
    await this.cluster.stop(...names);
    const returned = names.map((name) =>
      this.cluster.launch(name, { env: { METAD_DATA_DIR: disks.get(name) } }),
    );
    for (const node of returned) {
      await node.says(/restored or recovered|different disk|was replaced/);
      expect(await node.exited()).toBe(1);
    }
    await Promise.all(names.map((name) => this.cluster.launch(name).ready()));
  }

  /** Waits until every node votes in every partition. */
  async untilAllVote(): Promise<void> {
    await eventually('three voters in every partition', async () =>
      (await this.cluster.partitions('n1')).every(({ voters }) => voters.length === MEMBERS.length),
    );
  }

  /** Waits until every node has the whole history, so that any one disk is enough to keep it. */
  private async untilHistoryIsCopied(): Promise<void> {
    await eventually('three copies of the history', async () => {
      const { copies } = await this.cluster.admin('n1', 'log.copies');
      return copies === MEMBERS.length;
    });
  }

  private async restoreAndGrow(first: string, backup: string, at?: string): Promise<void> {
    const restoring = new ProcessUnderTest(
      metad,
      ['restore', backup, ...(at ? ['--at', at] : [])],
      {
        METAD_NODE: first,
        METAD_MEMBERS: MEMBERS.join(','),
        METAD_CLUSTER: this.cluster.broker.cluster,
        METAD_DATA_DIR: this.cluster.disk(first),
      },
    );
    expect([await restoring.exited(), restoring.text]).toEqual([0, expect.any(String)]);
    await this.cluster.start(first);
    await this.cluster.start(...othersThan(first));
  }

  private async retire(...names: string[]): Promise<void> {
    await this.cluster.kill(...names);
    const disks = new Map(names.map((name) => [name, this.newPath(`retired-${name}`)]));
    for (const [name, path] of disks) await rename(this.cluster.disk(name), path);
    this.retired.push(disks);
  }
}

import { setTimeout as sleep } from 'node:timers/promises';
import type { FeatureLevelRaiseResult } from '@metad/contract';
import { eventually } from '../process/child.js';
import type { Cluster } from '../topology/cluster.js';
import type { Administration } from '../verify/administration.js';

const retryMs = 500;
const raiseMsMax = 120_000;

/** Raises the feature level of a cluster that was founded at the previous one, while the workload runs. */
export class LevelRaise {
  /** The value of `countWrites` at the raise, or null before it. */
  private writesBefore: number | null = null;
  private attempts = 0;
  private isStopped = false;
  private trying: Promise<void> = Promise.resolve();

  constructor(
    private readonly cluster: Cluster,
    private readonly administration: Administration,
    private readonly countWrites: () => number,
    private readonly say: (line: string) => void,
  ) {}

  get writesSince(): number {
    return this.writesBefore === null ? 0 : this.countWrites() - this.writesBefore;
  }

  /** Throws unless the cluster is below the newest level. Call it before the faults begin. */
  async checkFoundingLevel(): Promise<void> {
    const { outcome, before } = await eventually(
      'a dry run of the raise',
      () => this.ask(true),
      raiseMsMax,
    );
    if (outcome !== 'raised')
      throw new Error(`the cluster was founded at the newest level, ${before}`);
  }

  /** A raise needs a reply from every member, so it is repeated until a moment without faults. */
  startAfter(ms: number): void {
    this.trying = (async () => {
      await sleep(ms);
      while (!this.isStopped && !(await this.raise().catch(() => false))) await sleep(retryMs);
    })();
  }

  /** Heals the cluster and raises its level, if the faults have left no such moment. */
  async finish(): Promise<void> {
    this.isStopped = true;
    await this.trying;
    if (this.writesBefore !== null) return;
    await this.cluster.heal();
    await eventually('the raise of the feature level', () => this.raise(), raiseMsMax);
  }

  private async raise(): Promise<true> {
    const { featureLevel } = await this.ask(false);
    this.writesBefore = this.countWrites();
    this.say(`the feature level is raised to ${featureLevel}`);
    return true;
  }

  private ask(dryRun: boolean): Promise<FeatureLevelRaiseResult> {
    const node = this.attempts++ % this.cluster.nodes.length;
    return this.administration.ask(node, 'cluster', 'raise', { dryRun });
  }
}

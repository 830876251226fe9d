import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterReplicasReply } from '@metad/contract';
import type { Random } from '@metad/foundation';
import type { Administration } from '../verify/administration.js';
import { shuffled } from './plan.js';

const pauseMs = 2_000;

/** Moves one replica after another by pinning voters, while the other faults are injected. */
export class ReplicaMoves {
  /** The number of replicas that were seen to arrive, including those that restore the balance. */
  completed = 0;
  private placement: ClusterReplicasReply['items'] = [];
  private pinned: number | undefined;
  private isRunning = true;
  private loop = Promise.resolve();

  constructor(
    private readonly nodes: readonly string[],
    private readonly administration: Administration,
    private readonly random: Random,
  ) {}

  start(): void {
    this.loop = this.repeat();
  }

  /** Starts no further move. Some voters may remain pinned. */
  stop(): Promise<void> {
    this.isRunning = false;
    return this.loop;
  }

  private async repeat(): Promise<void> {
    while (this.isRunning) {
      // Any request can fail during a fault.
      await Promise.allSettled([this.advance(), sleep(pauseMs)]);
    }
  }

  private async advance(): Promise<void> {
    const { administration, nodes, random } = this;
    const node = random.below(nodes.length);
    const pin = (partition: number, voters: readonly string[] | null): Promise<unknown> =>
      administration.ask(node, 'partition', 'pin', { partition, voters });
    const { items } = await administration.ask<ClusterReplicasReply>(node, 'cluster', 'placement');
    for (const [at, before] of this.placement.entries()) {
      if (items[at]?.replicas.some((name) => !before.replicas.includes(name))) this.completed += 1;
    }
    this.placement = items;
    if (items.some(({ partition, moving }) => moving && partition === this.pinned)) return;
    if (this.pinned !== undefined) await pin(this.pinned, null);
    const next = shuffled(random, items).find(({ partition, moving }) => partition > 0 && !moving);
    const added = shuffled(random, nodes).find((name) => !next?.replicas.includes(name));
    if (next === undefined || added === undefined) return;
    this.pinned = next.partition;
    await pin(next.partition, [added, ...shuffled(random, next.replicas).slice(1)]);
  }
}

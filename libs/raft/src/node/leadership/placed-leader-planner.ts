import type { NodeName, PartitionId } from '@metad/foundation';
import {
  planLeaderCountBalancing,
  type LeadershipTransfer,
  type LocallyLedPartition,
  type NodeLeaderLoad,
} from './leadership-plan.js';
import {
  areEquallySpread,
  choosePreferredLeaders,
  type LeaderPlacement,
} from './preferred-leaders.js';

/**
 * Number of consecutive balancing steps in which leaders must be unevenly spread before one is
 * transferred. The leader counts that peers report can be a second old.
 */
const unevenStepsMin = 2;
/** Maximum number of balancing steps between two transfers of one partition by the same node. */
const backoffStepsMax = 256;
/** A partition's backoff is reset if no transfer is needed for this many steps after its end. */
const backoffResetSteps = 30;

/** What a node knows about the cluster's leaders in one balancing step. */
export interface LeadershipView {
  readonly placement: LeaderPlacement;
  /** The leader counts of the nodes that can accept leaderships, including the planning node. */
  readonly shares: readonly NodeLeaderLoad[];
  readonly led: readonly LocallyLedPartition[];
  /** The leader of each local partition that `placement` does not list. */
  readonly unlistedLeaders: readonly NodeName[];
}

/**
 * Plans one node's leadership transfers in a cluster with a replication factor. While the leader
 * counts are as even as the placement allows, no leader moves. Otherwise each node transfers its
 * partitions to their preferred leaders, which all nodes compute alike, so the process ends.
 *
 * Nodes can disagree about which peers are reachable, and a preferred leader can be unable to take
 * over. Every transfer pauses its partition, so repeated transfers of one partition back off
 * exponentially.
 */
export class PlacedLeaderPlanner {
  private steps = 0;
  private unevenSteps = 0;
  private readonly backoffs = new Map<PartitionId, { steps: number; until: number }>();
  private cached: {
    readonly placement: LeaderPlacement;
    readonly available: string;
    readonly leaders: ReadonlyMap<PartitionId, NodeName>;
  } | null = null;

  constructor(private readonly self: NodeName) {}

  /** Runs one balancing step and returns at most `transfersMax` transfers to start. */
  plan(view: LeadershipView, transfersMax: number): LeadershipTransfer[] {
    this.steps += 1;
    for (const [partition, { until }] of this.backoffs) {
      if (this.steps > until + backoffResetSteps) this.backoffs.delete(partition);
    }
    const transfers = this.findTransfers(view)
      .filter(({ partition }) => this.steps >= (this.backoffs.get(partition)?.until ?? 0))
      .slice(0, transfersMax);
    for (const { partition } of transfers) {
      const steps = Math.min(backoffStepsMax, 2 * (this.backoffs.get(partition)?.steps ?? 1));
      this.backoffs.set(partition, { steps, until: this.steps + steps });
    }
    return transfers;
  }

  private findTransfers(view: LeadershipView): LeadershipTransfer[] {
    const { placement, shares, led, unlistedLeaders } = view;
    const preferred = this.preferredLeaders(view);
    const current = shares.flatMap(({ node, leaders }) => {
      const unlisted = unlistedLeaders.filter((leader) => leader === node).length;
      return new Array<NodeName>(Math.max(0, leaders - unlisted)).fill(node);
    });
    if (areEquallySpread(current, [...preferred.values()], placement.zones)) {
      this.unevenSteps = 0;
      const unlisted = led.filter(({ partition }) => !placement.voters.has(partition));
      const transfer = planLeaderCountBalancing(this.self, shares, unlisted);
      return transfer === null ? [] : [transfer];
    }
    this.unevenSteps += 1;
    if (this.unevenSteps < unevenStepsMin) return [];
    return led.flatMap(({ partition, candidates }) => {
      const to = preferred.get(partition);
      return to !== undefined && to !== this.self && candidates.includes(to)
        ? [{ partition, to }]
        : [];
    });
  }

  private preferredLeaders({
    placement,
    shares,
  }: LeadershipView): ReadonlyMap<PartitionId, NodeName> {
    const nodes = shares.map(({ node }) => node).sort();
    const available = nodes.join();
    if (this.cached?.placement !== placement || this.cached.available !== available) {
      const leaders = choosePreferredLeaders(placement, new Set(nodes));
      this.cached = { placement, available, leaders };
    }
    return this.cached.leaders;
  }
}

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
import { TransferBackoff } from './transfer-backoff.js';

/**
 * Number of consecutive balancing steps in which leaders must be unevenly spread before one is
 * transferred. The leader counts that peers report can be a second old.
 */
const unevenStepsMin = 2;

/** What a node knows about the cluster's leaders in one balancing step. */
export interface LeadershipView {
  readonly placement: LeaderPlacement;
  /** The leader counts of the nodes that can accept leaderships, including the planning node. */
  readonly shares: readonly NodeLeaderLoad[];
  /**
   * If the planning node is a standby node, the available nodes that are not. They lead every
   * partition that they can, and are not listed in `shares`.
   */
  readonly precedingNodes: readonly NodeName[];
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
 * over. Repeated transfers of one partition therefore back off.
 */
export class PlacedLeaderPlanner {
  private unevenSteps = 0;
  private readonly backoff = new TransferBackoff();
  private cached: {
    readonly placement: LeaderPlacement;
    readonly available: string;
    readonly leaders: ReadonlyMap<PartitionId, NodeName>;
  } | null = null;

  constructor(private readonly self: NodeName) {}

  /** Runs one balancing step and returns at most `transfersMax` transfers to start. */
  plan(view: LeadershipView, transfersMax: number): LeadershipTransfer[] {
    return this.backoff.admit(this.findTransfers(view), transfersMax);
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
    precedingNodes,
  }: LeadershipView): ReadonlyMap<PartitionId, NodeName> {
    const nodes = shares.map(({ node }) => node).sort();
    const available = `${nodes.join()} ${precedingNodes.join()}`;
    if (this.cached?.placement !== placement || this.cached.available !== available) {
      const voters = new Map(
        [...placement.voters].filter(([, all]) => !precedingNodes.some((one) => all.includes(one))),
      );
      const leaders = choosePreferredLeaders({ ...placement, voters }, new Set(nodes));
      this.cached = { placement, available, leaders };
    }
    return this.cached.leaders;
  }
}

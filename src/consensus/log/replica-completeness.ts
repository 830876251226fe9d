import { Inject, Injectable } from '@nestjs/common';
import type { Clock, PartitionId } from '@metad/foundation';
import { settledReplicas } from '@metad/state-machine';
import { CLOCK } from '../../common/tokens.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { placedHolders } from '../replica-holders.js';
import { checkHistoryCopy, type HistoryCopyProgress } from './history-copy-check.js';
import { HistorySurveyor } from './history-surveyor.js';

export type { HistoryCopyProgress };

/** Minimum interval between two checks of a partition whose new replicas are incomplete. */
const recheckMs = 500;

interface Check {
  readonly progress: readonly HistoryCopyProgress[];
  readonly endedAt: number;
}

/** Checks whether the new replicas of a partition have copied its base snapshot and its archive. */
@Injectable()
export class ReplicaCompleteness {
  /** The latest check of each partition whose replicas were incomplete. */
  private readonly incomplete = new Map<PartitionId, Check>();

  constructor(
    private readonly raft: RaftNodeResources,
    private readonly surveyor: HistorySurveyor,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {
    raft.node.onLeaderChange(({ partition }) => this.incomplete.delete(partition));
    raft.node.onPartitionDeleted((partition) => this.incomplete.delete(partition));
  }

  /**
   * Returns true if the partition's other replicas can be deleted without losing copies of its
   * history. `nodes` is the whole target of the move. Call this on the partition's leader, after the
   * target's voters are committed. The call takes up to two seconds if a node does not answer.
   */
  async isComplete(partition: PartitionId, nodes: readonly string[]): Promise<boolean> {
    const { raft, clock, incomplete } = this;
    const configurationIndex = raft.node.status(partition)?.confIndex;
    const sinceMs = clock.monotonic() - (incomplete.get(partition)?.endedAt ?? -Infinity);
    if (configurationIndex === undefined || sinceMs < recheckMs) return false;
    const state = this.directory.cluster();
    const settled: readonly string[] = settledReplicas(state, partition);
    const names = [...new Set([...nodes, ...(placedHolders(state, partition) ?? [])])];
    const replicas = names.map(async (node) => {
      const member = state.members.find((one) => one.node === node);
      return {
        node,
        isTarget: nodes.includes(node),
        isSettled: settled.includes(node),
        isLeaving: member === undefined || member.disk === null || member.leaving !== undefined,
        holdings: await this.surveyor.askAbout(node, partition),
      };
    });
    const { isComplete, progress } = checkHistoryCopy(
      await Promise.all(replicas),
      configurationIndex,
    );
    if (isComplete) incomplete.delete(partition);
    else incomplete.set(partition, { progress, endedAt: clock.monotonic() });
    return isComplete;
  }

  /**
   * Returns what the latest `isComplete` on this node found, with one item for each node that the
   * move needs. The list is empty unless that check failed.
   */
  progress(partition: PartitionId): readonly HistoryCopyProgress[] {
    return this.incomplete.get(partition)?.progress ?? [];
  }
}

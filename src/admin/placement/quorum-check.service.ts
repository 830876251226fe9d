import { Inject, Injectable } from '@nestjs/common';
import { MetadError, SYSTEM_PARTITION } from '@metad/contract';
import { SerialQueue, type PartitionId } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import {
  activeMemberNames,
  areSameNodes,
  assignRoles,
  lacksLiveVoterMajority,
  settledReplicas,
  type SystemState,
} from '@metad/state-machine';
import { planPlacement } from '../../consensus/placement/placement-plan.js';
import { RAFT_NODE } from '../../consensus/raft/raft-node-resources.js';
import { PlacementStatusService, userPartitionsOf } from './placement-status.service.js';

/** Maximum number of partitions that an error message lists. */
const namedMax = 10;

/** A change of the members or of the replication factor that is about to be proposed. */
export interface ProposedChange {
  /** The state of partition 0 after the change. */
  readonly after: SystemState;
  /** The members that do not answer. */
  readonly silent: readonly string[];
  /** The start of the error message, such as "cannot set the replication factor to 3:". */
  readonly rejection: string;
  readonly details?: object;
}

/** Rejects changes that would leave a partition without a majority of live voters. */
@Injectable()
export class QuorumCheckService {
  private readonly changes = new SerialQueue();

  constructor(
    @Inject(RAFT_NODE) private readonly node: RaftNode,
    private readonly status: PlacementStatusService,
  ) {}

  /** Runs changes one at a time, so that two removals cannot each rely on the other node. */
  inTurn<Result>(change: () => Promise<Result>): Promise<Result> {
    return this.changes.run(change);
  }

  /** Throws RULE_VIOLATED if too few voters of some partition are alive before or after the change. */
  async requireQuorums({ after, silent, rejection, details }: ProposedChange): Promise<void> {
    const isAlive = (name: string): boolean => !silent.includes(name);
    const everywhere = after.placement === undefined ? this.node.partitions() : [SYSTEM_PARTITION];
    const lost = everywhere.filter((partition) => {
      const conf = this.node.status(partition)?.conf;
      return conf !== undefined && lacksLiveVoterMajority(after, partition, conf, isAlive);
    });
    if (after.placement !== undefined && silent.length > 0) {
      lost.push(...(await this.placedWithoutQuorum(after, silent)));
    }
    if (lost.length === 0) return;
    const named = `${lost.slice(0, namedMax).join(', ')}${lost.length > namedMax ? ', …' : ''}`;
    const message =
      `${rejection} too few voters are alive for partition ${named}; ` +
      `first restart the unreachable nodes (${silent.join(', ')}) with their original disks`;
    const about = { rule: 'cluster-keeps-quorum', ...details, partitions: lost };
    throw new MetadError('RULE_VIOLATED', message, about);
  }

  /** Returns the partitions that the change affects and that lack a quorum before or after it. */
  private async placedWithoutQuorum(
    after: SystemState,
    silent: readonly string[],
  ): Promise<PartitionId[]> {
    const before = this.status.state();
    const plan = planPlacement(after, silent);
    const active = activeMemberNames(after);
    const partitions = userPartitionsOf(after);
    const reports = await this.status.leaderReports(partitions);
    return partitions.filter((partition) => {
      const nodes = (plan[partition - 1] ?? []).filter((node) => active.includes(node));
      const settled = settledReplicas(before, partition);
      const conf = reports.get(partition) ?? {
        voters: assignRoles(before, partition, settled).voters,
        votersOutgoing: [],
      };
      const { voters } = assignRoles(after, partition, nodes);
      if (areSameNodes(nodes, settled) && areSameNodes(voters, conf.voters)) return false;
      const isAlive = (name: string): boolean => !silent.includes(name);
      return lacksLiveVoterMajority(after, partition, conf, isAlive, voters);
    });
  }
}

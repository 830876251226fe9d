import { Inject, Injectable } from '@nestjs/common';
import { invalidFieldError, MetadError, type NatsSubjectBuilders } from '@metad/contract';
import { asNodeName, asPartitionId, type NodeName, type PartitionId } from '@metad/foundation';
import { NoLeaderError, type RaftNode } from '@metad/raft';
import { placementOf } from '@metad/state-machine';
import { NatsRequester, readReply } from '@metad/wire';
import { LeaderWaitQueue } from '../command/leader-wait-queue.js';
import { NATS_SUBJECTS_TOKEN } from '../common/tokens.js';
import { RAFT_NODE } from '../consensus/raft/raft-node-resources.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { proposalDroppedError } from '../consensus/proposal-outcome.js';
import { PlacementStatusService } from './placement/placement-status.service.js';

interface TransferRequest {
  readonly partition: number;
  readonly to: string;
  /** True if another node has already forwarded the request, so that it is not forwarded again. */
  readonly forwarded?: boolean | undefined;
}

const forwardMs = 10_000;

/**
 * Transfers the leadership of a partition. Only the current leader can do that, so any other node
 * forwards the request to the leader that it knows.
 */
@Injectable()
export class PartitionTransfer {
  constructor(
    @Inject(RAFT_NODE) private readonly node: RaftNode,
    private readonly requester: NatsRequester,
    @Inject(NATS_SUBJECTS_TOKEN) private readonly subjects: NatsSubjectBuilders,
    private readonly leaderWaitQueue: LeaderWaitQueue,
    private readonly placement: PlacementStatusService,
    private readonly directory: PartitionDirectory,
  ) {}

  /**
   * Transfers a partition's leadership to the node `to`. Throws NOT_FOUND, INVALID_ARGUMENT,
   * NO_LEADER, NOT_LEADER or OUTCOME_UNKNOWN.
   */
  run(request: TransferRequest): Promise<object> {
    // Do not retry a forwarded request here, because the node that forwarded it does the retrying.
    if (request.forwarded === true) return this.attempt(request);
    return this.leaderWaitQueue.withRetries(() => this.attempt(request));
  }

  private async attempt({ partition, to, forwarded }: TransferRequest): Promise<object> {
    const { node } = this;
    const id = asPartitionId(partition);
    const { leader, voters } = await this.raftGroupOf(id);
    const target = asNodeName(to);
    if (!voters.includes(target)) {
      throw invalidFieldError(
        'to',
        `is not a voter of partition ${partition}; its voters are ${voters.join(', ')}`,
      );
    }
    if (leader === null) throw proposalDroppedError(id, 'noLeader', null);
    if (leader === target) return { partition, leader };
    if (leader !== node.self) {
      if (forwarded === true) throw proposalDroppedError(id, 'notLeader', leader);
      return this.forward(leader, { partition, to, forwarded: true });
    }
    await this.transfer(partition, target);
    return { partition, leader: node.leaderOf(id) };
  }

  /** Returns a partition's leader and voters. If replicas are placed, the leader supplies both. */
  private async raftGroupOf(
    partition: PartitionId,
  ): Promise<{ readonly leader: NodeName | null; readonly voters: readonly NodeName[] }> {
    if (this.directory.known && placementOf(this.directory.cluster(), partition) !== null) {
      const report = (await this.placement.leaderReports([partition])).get(partition);
      if (report === undefined) throw proposalDroppedError(partition, 'noLeader', null);
      return report;
    }
    const status = this.node.status(partition);
    if (status === null) {
      throw new MetadError('NOT_FOUND', `no partition ${partition} on this node`, { partition });
    }
    return { leader: status.leader, voters: status.conf.voters };
  }

  private async transfer(partition: number, to: NodeName): Promise<void> {
    try {
      await this.node.transferLeadership(asPartitionId(partition), to);
    } catch (error) {
      if (!(error instanceof NoLeaderError)) throw error;
      throw unknown(
        `leadership of partition ${partition} has not moved: ${error.message}`,
        partition,
      );
    }
  }

  private async forward(leader: NodeName, request: TransferRequest): Promise<object> {
    const subject = this.subjects.peer(leader, 'partition', 'transfer');
    const outcome = await this.requester.request(subject, JSON.stringify(request), forwardMs);
    if (outcome.kind === 'noResponders') {
      throw proposalDroppedError(asPartitionId(request.partition), 'noLeader', leader);
    }
    if (outcome.kind === 'timeout') throw unknown(`${leader} did not answer`, request.partition);
    const reply = readReply(outcome.message.data);
    if (reply instanceof MetadError) throw reply;
    return reply;
  }
}

const unknown = (what: string, partition: number): MetadError =>
  new MetadError('OUTCOME_UNKNOWN', `${what}; check which node leads the partition now`, {
    partition,
  });

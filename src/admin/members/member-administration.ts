import { Inject, Injectable } from '@nestjs/common';
import { MetadError, SYSTEM_PARTITION, type MemberStatus, type AdminReply } from '@metad/contract';
import {
  assignRoles,
  decideSystemCommand,
  describeMember,
  replicaRolesOf,
  desiredReplicas,
  placementOf,
  type ClusterMember,
  type SystemCommand,
  type SystemState,
} from '@metad/state-machine';
import type { PartitionId } from '@metad/foundation';
import type { ConfState, RaftNode } from '@metad/raft';
import { LeaderWaitQueue } from '../../command/leader-wait-queue.js';
import { findOnlyCopies } from '../../consensus/log/history-copies.js';
import { HistorySurveyor } from '../../consensus/log/history-surveyor.js';
import { MembershipReconciler } from '../../consensus/membership/membership-reconciler.js';
import { PlacementPlanner } from '../../consensus/placement/placement-planner.js';
import { RAFT_NODE } from '../../consensus/raft/raft-node-resources.js';
import { proposalDroppedError } from '../../consensus/proposal-outcome.js';
import { PlacementStatusService } from '../placement/placement-status.service.js';
import { QuorumCheckService } from '../placement/quorum-check.service.js';
import { SystemLeaderRouter } from '../system-leader-router.js';
import { describePlacedMember } from './placed-member.js';

const changeMs = 8_000;

type MemberChange = Extract<
  SystemCommand,
  { type: 'ExpectMember' | 'DismissMember' | 'PinVoters' }
>;
type MemberChangeRequest = MemberChange & { readonly acceptHistoryLoss?: boolean | undefined };

/**
 * Adds, removes and replaces cluster members, and lets an operator choose the voting replicas of a
 * partition.
 */
@Injectable()
export class MemberAdministration {
  constructor(
    @Inject(RAFT_NODE) private readonly node: RaftNode,
    private readonly membership: MembershipReconciler,
    private readonly leader: SystemLeaderRouter,
    private readonly planner: PlacementPlanner,
    private readonly placement: PlacementStatusService,
    private readonly quorums: QuorumCheckService,
    private readonly leaderWaitQueue: LeaderWaitQueue,
    private readonly surveyor: HistorySurveyor,
  ) {}

  async list(): Promise<AdminReply<'member.list'>> {
    await this.leader.caughtUp();
    const state = this.state();
    const known = new Set(state.members.map(({ node }) => node));
    const asking = this.membership.joiningNodes().filter(({ node }) => !known.has(node));
    return {
      items: [
        ...(await this.describe(state.members)),
        ...asking.map(({ node }) => ({ node, state: 'asks' })),
      ],
    };
  }

  /** Returns a partition's current voters and learners, and the voters that it should have. */
  async replicas(partition: PartitionId): Promise<object> {
    await this.leader.caughtUp();
    const { voters, votersOutgoing, learners } = await this.raftGroupOf(partition);
    const state = this.state();
    const planned = this.planner.planFor(state)[partition - 1];
    const wanted = planned
      ? assignRoles(state, partition, planned)
      : desiredReplicas(state, partition);
    const pinned = state.pinned?.[partition] !== undefined;
    const changing = votersOutgoing.length > 0;
    return { partition, voters, learners, wanted: wanted.voters, pinned, changing };
  }

  /** Returns a partition's Raft configuration, which the leader supplies if replicas are placed. */
  private async raftGroupOf(
    partition: PartitionId,
  ): Promise<Pick<ConfState, 'voters' | 'votersOutgoing' | 'learners'>> {
    if (placementOf(this.state(), partition) === null) {
      const conf = this.node.status(partition)?.conf;
      if (conf !== undefined) return conf;
      throw new MetadError('NOT_FOUND', `there is no partition ${partition}`, { partition });
    }
    return this.leaderWaitQueue.withRetries(async () => {
      const report = (await this.placement.leaderReports([partition])).get(partition);
      if (report === undefined) throw proposalDroppedError(partition, 'noLeader', null);
      return report;
    });
  }

  /**
   * Commits a membership change; any node may call this. Returns the member's new status or, if the
   * change set a partition's voters, that partition's replicas.
   */
  async change(command: MemberChangeRequest): Promise<object> {
    const { leader } = this;
    await leader.runOnLeader(['member', 'change', command], changeMs, () =>
      this.changeAsLeader(command),
    );
    try {
      await leader.caughtUp();
    } catch (error) {
      // A node that has passed on its own removal may no longer receive partition 0.
      if (command.type !== 'DismissMember' || command.node !== this.node.self) throw error;
      return { node: command.node, state: 'leaving' };
    }
    if (command.type === 'PinVoters') return this.replicas(command.partition as PartitionId);
    const { node } = command;
    const [row] = await this.describe(
      this.state().members.filter((member) => member.node === node),
    );
    return row ?? { node, state: 'gone' };
  }

  /**
   * Commits a membership change on this node, which must lead partition 0. Throws RULE_VIOLATED if
   * it is not allowed.
   */
  changeAsLeader(request: MemberChangeRequest): Promise<object> {
    return this.quorums.inTurn(() => this.checkAndPropose(request));
  }

  private checkAndPropose({ acceptHistoryLoss, ...command }: MemberChangeRequest): Promise<object> {
    return this.leader.runIfLeader(async () => {
      if (command.type === 'DismissMember') {
        await this.checkRemovable(command);
        if (acceptHistoryLoss !== true) await this.checkHistoryIsKept(command);
      }
      if (command.type === 'PinVoters') await this.checkPinnable(command);
      const result = await this.membership.propose(command);
      if (result.accepted) return {};
      if (result.rule === 'member-exists') throw new MetadError('NOT_FOUND', result.message);
      throw violated(result.rule, result.message);
    });
  }

  /**
   * Throws if removing the node would leave a partition without a quorum. Also throws if the node
   * is to be replaced but is still running with its original data directory.
   */
  private async checkRemovable(command: MemberChange & { type: 'DismissMember' }): Promise<void> {
    const state = this.state();
    const { state: after } = decideSystemCommand(state, command);
    if (after === null) return; // The command is invalid; the state machine will reject it.
    const { node } = command;
    const silent = await this.planner.findSilentMembers(state);
    const hasJoined = state.members.some((one) => one.node === node && one.disk !== null);
    if (command.returns && hasJoined && !silent.includes(node)) {
      const message = `cannot replace ${node}: it is still running with its original disk`;
      throw violated('disk-still-there', message, { node });
    }
    const rejection = `cannot remove or replace ${node}: without it,`;
    await this.quorums.requireQuorums({ after, silent, rejection, details: { node } });
  }

  /** Throws if the cluster has a replication factor and the pinned voters would lack a quorum. */
  private async checkPinnable(command: MemberChange & { type: 'PinVoters' }): Promise<void> {
    const state = this.state();
    const { state: after } = decideSystemCommand(state, command);
    if (after?.placement === undefined || command.voters === null) return;
    const silent = await this.planner.findSilentMembers(state);
    const rejection = `cannot pin the voters of partition ${command.partition}:`;
    await this.quorums.requireQuorums({ after, silent, rejection });
  }

  /** Throws if the node has, or may have, log entries that no remaining member has. */
  private async checkHistoryIsKept(
    command: MemberChange & { type: 'DismissMember' },
  ): Promise<void> {
    const { node } = command;
    const state = this.state();
    const member = state.members.find((one) => one.node === node);
    const isRejected = decideSystemCommand(state, command).state === null;
    if (isRejected || member?.disk === null || member?.leaving !== undefined) return;
    const survey = await this.surveyor.survey();
    const lost = findOnlyCopies(survey, node);
    const [example] = lost;
    if (example === undefined) return;
    const others = lost.length > 1 ? `, and of entries in ${lost.length - 1} more partitions` : '';
    const entries = `log entries ${example.first} to ${example.last} of partition ${example.partition}${others}`;
    const silent = survey.members.filter((one) => !one.hasAnswered).map((one) => one.node);
    const cause =
      silent.length === 0
        ? `it has the only copy of ${entries}; wait until metactl check history succeeds`
        : `it may have the only copy of ${entries}; start or upgrade the nodes that did not report their entries (${silent.join(', ')})`;
    const message = `cannot remove or replace ${node}: ${cause}, or give up this history with --accept-history-loss`;
    const partitions = lost.map(({ partition }) => partition);
    throw violated('history-keeps-a-copy', message, { node, partitions });
  }

  private async describe(members: readonly ClusterMember[]): Promise<MemberStatus[]> {
    const { node, membership } = this;
    const state = this.state();
    if (state.placement !== undefined) {
      const { items } = await this.placement.show();
      const conf = node.status(SYSTEM_PARTITION)?.conf ?? null;
      const system = replicaRolesOf(state, SYSTEM_PARTITION, conf);
      return members.map((member) => describePlacedMember(state, member, system, items));
    }
    const statuses = node
      .partitions()
      .map((id) => replicaRolesOf(state, id, node.status(id)?.conf ?? null));
    const waitedFor = new Set<string>([...membership.waiting.values()].flat());
    return members.map((member) => ({
      ...describeMember(member, statuses),
      ...(waitedFor.has(member.node) && { waitedFor: true }),
    }));
  }

  private state(): SystemState {
    return this.placement.state();
  }
}

const violated = (rule: string, message: string, about: object = {}): MetadError =>
  new MetadError('RULE_VIOLATED', message, { rule, ...about });

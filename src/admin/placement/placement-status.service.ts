import { Injectable } from '@nestjs/common';
import {
  MetadError,
  type ClusterReplicasReply,
  type PartitionReplicasReply,
} from '@metad/contract';
import { asPartitionId, type PartitionId } from '@metad/foundation';
import {
  activeMemberNames,
  isMoving,
  placementOf,
  requestedReplicationFactor,
  settledReplicas,
  type SystemState,
} from '@metad/state-machine';
import { ConsensusService } from '../../consensus/consensus.service.js';
import {
  hasReachedPlan,
  nextMove,
  planPlacement,
  without,
  type PlacementPlan,
} from '../../consensus/placement/placement-plan.js';
import { PlacementPlanner } from '../../consensus/placement/placement-planner.js';
import { ReplicaMover, type LeaderReport } from '../../consensus/placement/replica-mover.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { ReplicaLocator } from '../../consensus/replicas/replica-locator.js';
import { SystemLeaderRouter } from '../system-leader-router.js';

/** Time limit for one node's report on the partitions that it leads. */
const reportMs = 1_000;
/** Time limit for the reply of the leader of partition 0, which may have to ask replicas in turn. */
const showMs = 6_000;

export type LeaderReports = ReadonlyMap<PartitionId, LeaderReport>;

/** Reports where the replicas are and how their moves progress. */
@Injectable()
export class PlacementStatusService {
  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly planner: PlacementPlanner,
    private readonly mover: ReplicaMover,
    private readonly locator: ReplicaLocator,
    private readonly leader: SystemLeaderRouter,
  ) {}

  /** Returns the placement as the leader of partition 0 plans it. Any node may call this method. */
  async show(): Promise<ClusterReplicasReply> {
    const { leader } = this;
    await leader.caughtUp();
    if (this.state().placement === undefined) return this.describe(this.state(), []);
    return leader.runOnLeader(['placement', 'show', {}], showMs, () => this.showAsLeader());
  }

  showAsLeader(): Promise<ClusterReplicasReply> {
    return this.leader.runIfLeader(async () => {
      const state = this.state();
      const plan = this.planner.planFor(state);
      const unreachable = this.planner.unreachable();
      const isFinished = plan.every((planned, at) => hasReachedPlan(state, at + 1, planned));
      // The plan avoids unreachable members, so more replicas may move when those members return.
      const shown = isFinished && unreachable.length > 0 ? planPlacement(state) : plan;
      return this.describe(state, shown, unreachable);
    });
  }

  /** Describes `state`, which in a dry run is not the cluster's current state. */
  async describe(
    state: SystemState,
    plan: PlacementPlan,
    unreachable: readonly string[] = [],
  ): Promise<ClusterReplicasReply> {
    const current = this.state();
    const partitions = userPartitionsOf(state);
    const reports = current.placement === undefined ? null : await this.leaderReports(partitions);
    const items = partitions.map((partition): PartitionReplicasReply => {
      const replicas = settledReplicas(state, partition);
      const target = plan[partition - 1] ?? replicas;
      const report = reports?.get(partition);
      const leader = reports === null ? this.consensus.leaderOf(partition) : report?.leader;
      const moving = !hasReachedPlan(state, partition, target);
      const row = { partition, replicas, target, ...(leader && { leader }), moving };
      if (!moving) return row;
      if (isMoving(current, partition)) return { ...row, ...describeRunningMove(report) };
      return { ...row, ...describePlannedMove(state, partition, target, unreachable) };
    });
    const settled = items.every(({ moving }) => !moving);
    return { factor: requestedReplicationFactor(state), settled, items };
  }

  /** Returns the report of each partition's leader. Omits a partition if no leader answers. */
  async leaderReports(partitions: readonly PartitionId[]): Promise<LeaderReports> {
    const state = this.state();
    const own = new Map(partitions.map((id) => [id, this.mover.report(state, id)]));
    const others = partitions.filter((id) => own.get(id) === null);
    const reports = await this.locator.askEach<LeaderReport>(
      others,
      'placement',
      'report',
      {},
      reportMs,
    );
    for (const [id, report] of own) if (report !== null) reports.set(id, report);
    return reports;
  }

  /** Returns this node's copy of the state of partition 0. Throws NO_LEADER before the bootstrap. */
  state(): SystemState {
    const state = this.machines.system.state();
    if (state !== null) return state;
    throw new MetadError('NO_LEADER', 'the cluster is starting', { partition: 0 });
  }
}

export const userPartitionsOf = ({ began }: SystemState): PartitionId[] =>
  Array.from({ length: began.partitions }, (_, at) => asPartitionId(at + 1));

type MoveStatus = Pick<PartitionReplicasReply, 'step' | 'waitingFor' | 'progress'>;

function describeRunningMove(report: LeaderReport | undefined): MoveStatus {
  if (report === undefined) return { step: 'no-leader' };
  const { step = 'planned', waitingFor, progress } = report;
  return { step, ...(waitingFor && { waitingFor }), ...(progress && { progress }) };
}

function describePlannedMove(
  state: SystemState,
  partition: PartitionId,
  planned: readonly string[],
  unreachable: readonly string[],
): MoveStatus {
  const returning = without(planned, activeMemberNames(state));
  if (returning.length > 0 && nextMove(state, partition, planned) === null) {
    return { step: 'awaiting-replacement', waitingFor: returning };
  }
  const involved = [...planned, ...(placementOf(state, partition)?.settled ?? [])];
  const waitingFor = unreachable.filter((node) => involved.includes(node));
  return { step: 'planned', ...(waitingFor.length > 0 && { waitingFor }) };
}

import { Inject, Injectable } from '@nestjs/common';
import { SYSTEM_PARTITION, type PartitionReplicasReply } from '@metad/contract';
import {
  asNodeName,
  type Clock,
  type NodeName,
  type PartitionId,
  type Term,
} from '@metad/foundation';
import type { ConfState, DesiredReplicaSet, RaftNode } from '@metad/raft';
import {
  activeMemberNames,
  areSameNodes,
  desiredReplicas,
  isMoving,
  placementOf,
  type SystemCommand,
  type SystemState,
} from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { ReplicaCompleteness } from '../log/replica-completeness.js';
import { ReplicaLocator } from '../replicas/replica-locator.js';
import { proposalDroppedError } from '../proposal-outcome.js';
import { without } from './placement-plan.js';

const confirmMs = 1_000;
/** Pause after a check that found a new replica incomplete, or that failed. */
const recheckMs = 500;

type MembershipChangeStep = NonNullable<Awaited<ReturnType<RaftNode['moveTowards']>>>;

export type SettledReport = Omit<Extract<SystemCommand, { type: 'Settled' }>, 'type'>;

/** What the leader of a partition knows about the partition's Raft group and its current move. */
export interface LeaderReport
  extends
    Pick<ConfState, 'voters' | 'votersOutgoing' | 'learners'>,
    Pick<PartitionReplicasReply, 'step' | 'waitingFor' | 'progress'> {
  readonly leader: NodeName;
}

/** The progress of one move under one leadership. A new leader repeats all checks. */
interface Move {
  readonly generation: number;
  readonly term: Term;
  /** The members of the target that are not leaving the cluster. */
  readonly staying: readonly string[];
  /** The members of `staying` that get a new replica. */
  readonly added: readonly string[];
  /** True once the target's replicas are complete, so that the old replicas are not needed. */
  isCopied: boolean;
  /** The monotonic time before which no further check starts. Infinity while a check runs. */
  checkAt: number;
  lastStep: MembershipChangeStep | null;
}

/**
 * Carries out the moves of the partitions that this node leads:
 *
 * 1. The new replica joins as a learner, catches up, and takes over the old replica's vote.
 * 2. The old replica stays as a learner until the new one has copied the partition's history.
 * 3. The old replica leaves the Raft group, and the leader reports `Settled` to partition 0.
 */
@Injectable()
export class ReplicaMover {
  private readonly moves = new Map<PartitionId, Move>();

  constructor(
    private readonly consensus: ConsensusService,
    @Inject(ReplicaCompleteness)
    private readonly completeness: Pick<ReplicaCompleteness, 'isComplete' | 'progress'>,
    @Inject(ReplicaLocator) private readonly locator: Pick<ReplicaLocator, 'askNode'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  /**
   * Takes the next step towards the partition's desired replicas. Returns null if this node cannot
   * change the partition. This node must have caught up with partition 0 during the term `term`.
   */
  async advance(
    state: SystemState,
    partition: PartitionId,
    term: Term,
  ): Promise<MembershipChangeStep | null> {
    const move = this.moveOf(state, partition, term);
    const step = await this.consensus.node.moveTowards(
      partition,
      this.wantedNow(state, partition, move),
    );
    if (move === null) return step;
    move.lastStep = step;
    if (step?.kind !== 'settled') return step;
    if (this.clock.monotonic() >= move.checkAt) void this.check(state, partition, move);
    return { kind: 'wait', for: [] };
  }

  /** Returns the status of a partition, or null if this node does not lead the partition. */
  report(state: SystemState, partition: PartitionId): LeaderReport | null {
    const { node } = this.consensus;
    const conf = node.status(partition)?.conf;
    if (conf === undefined || !this.consensus.serves(partition)) return null;
    const { voters, votersOutgoing, learners } = conf;
    const group = { leader: node.self, voters, votersOutgoing, learners };
    const move = this.moves.get(partition);
    const isCurrent = move?.generation === placementOf(state, partition)?.generation;
    if (move === undefined || !isCurrent || !isMoving(state, partition)) return group;
    return { ...group, ...this.describe(partition, move) };
  }

  /** Commits the end of a move. This node must lead partition 0. */
  async recordSettled(report: SettledReport, featureLevel: number): Promise<void> {
    const stamp = createLogEntryHeaderFields(this.clock, featureLevel);
    await this.consensus.proposeSystem(stamp, { type: 'Settled', ...report });
  }

  private moveOf(state: SystemState, partition: PartitionId, term: Term): Move | null {
    const placement = placementOf(state, partition);
    if (placement === null || !isMoving(state, partition)) {
      this.moves.delete(partition);
      return null;
    }
    const { generation } = placement;
    const known = this.moves.get(partition);
    const active = activeMemberNames(state);
    const staying = placement.target.filter((node) => active.includes(node));
    const isSame = known?.generation === generation && known.term === term;
    if (isSame && areSameNodes(known.staying, staying)) return known;
    const move: Move = {
      generation,
      term,
      staying,
      added: without(staying, placement.settled),
      isCopied: false,
      checkAt: -Infinity,
      lastStep: null,
    };
    this.moves.set(partition, move);
    return move;
  }

  private wantedNow(
    state: SystemState,
    partition: PartitionId,
    move: Move | null,
  ): DesiredReplicaSet {
    const desired = desiredReplicas(state, partition);
    const placement = placementOf(state, partition);
    if (placement === null) return desired;
    const present = membersOf(this.consensus.node.status(partition)?.confInForce);
    const active = activeMemberNames(state);
    // A leaving member may be down, so the move must not wait for it to rejoin the group.
    const isUsable = (node: string): boolean => active.includes(node) || present.includes(node);
    const outgoing = move?.isCopied === false ? without(present, placement.target) : [];
    return {
      voters: desired.voters.some(isUsable) ? desired.voters.filter(isUsable) : desired.voters,
      learners: [...desired.learners.filter(isUsable), ...outgoing.map(asNodeName)],
    };
  }

  /** Checks the new replicas or, once they are complete, reports the end of the move. */
  private async check(state: SystemState, partition: PartitionId, move: Move): Promise<void> {
    move.checkAt = Infinity;
    try {
      if (move.isCopied) await this.settle(state, partition, move);
      else if (this.lagging(partition, move.added).length === 0) {
        move.isCopied = await this.completeness.isComplete(partition, move.staying);
        if (move.isCopied) move.checkAt = -Infinity;
      }
    } catch (err) {
      this.logger.debug({ partition, err }, 'failed to finish the move of a replica; retrying');
    } finally {
      if (move.checkAt === Infinity) move.checkAt = this.clock.monotonic() + recheckMs;
    }
  }

  /**
   * Reports `Settled` if the final configuration is committed. A deposed leader may have an outdated
   * configuration that happens to equal the target, so the leadership is confirmed first. Every
   * later leader catches up with partition 0 before it changes the configuration, and therefore
   * never acts on an older target.
   */
  private async settle(state: SystemState, partition: PartitionId, move: Move): Promise<void> {
    const { consensus } = this;
    const index = await consensus.linearize(partition, confirmMs);
    const status = consensus.node.status(partition);
    if (status === null || consensus.termOf(partition) !== move.term) return;
    const { confInForce, confInForceIndex } = status;
    const target = placementOf(state, partition)?.target ?? [];
    const isFinal =
      confInForce.votersOutgoing.length === 0 &&
      without(membersOf(confInForce), target).length === 0;
    if (!isFinal || confInForceIndex > index || this.moves.get(partition) !== move) return;
    const report: SettledReport = { partition, generation: move.generation, index };
    const leader = consensus.leaderOf(SYSTEM_PARTITION);
    if (leader === null) throw proposalDroppedError(SYSTEM_PARTITION, 'noLeader', null);
    if (leader === consensus.node.self) await this.recordSettled(report, state.featureLevel);
    else await this.locator.askNode(leader, null, 'placement', 'settled', report);
  }

  /** Returns those of `nodes` whose log does not reach the latest change of the configuration. */
  private lagging(partition: PartitionId, nodes: readonly string[]): string[] {
    const status = this.consensus.node.status(partition);
    if (status === null) return [...nodes];
    const matchOf = (node: string): number => status.progress.get(asNodeName(node))?.match ?? 0;
    const needed = Math.max(1, status.confInForceIndex);
    return nodes.filter((node) => node !== status.self && matchOf(node) < needed);
  }

  private describe(
    partition: PartitionId,
    { lastStep, isCopied, added }: Move,
  ): Pick<LeaderReport, 'step' | 'waitingFor' | 'progress'> {
    const isGroupReady = lastStep?.kind === 'settled';
    const awaited = lastStep?.kind === 'wait' ? lastStep.for : [];
    const late = isGroupReady && !isCopied ? this.lagging(partition, added) : awaited;
    const status = this.consensus.node.status(partition);
    if (late.length > 0 && status !== null) {
      const matches = late.map((node) => status.progress.get(asNodeName(node))?.match ?? 0);
      const progress = { done: Math.min(...matches, status.commit), total: status.commit };
      return { step: 'catching-up', waitingFor: late, progress };
    }
    if (!isGroupReady) return { step: 'changing-voters' };
    if (isCopied) return { step: 'settling' };
    const copying = this.completeness.progress(partition).filter(({ isComplete }) => !isComplete);
    const total = copying.reduce((sum, { entries }) => sum + entries, 0);
    const missing = copying.reduce((sum, { entriesMissing }) => sum + entriesMissing, 0);
    return {
      step: 'copying-history',
      waitingFor: copying.length > 0 ? copying.map(({ node }) => node) : added,
      ...(total > 0 && { progress: { done: Math.max(0, total - missing), total } }),
    };
  }
}

/** Returns every node that a Raft configuration names. */
export const membersOf = (conf: ConfState | undefined): readonly string[] =>
  conf === undefined
    ? []
    : [
        ...new Set([
          ...conf.voters,
          ...conf.votersOutgoing,
          ...conf.learners,
          ...conf.learnersNext,
        ]),
      ];

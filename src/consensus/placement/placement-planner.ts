import { Inject, Injectable } from '@nestjs/common';
import { SYSTEM_PARTITION } from '@metad/contract';
import { asPartitionId, type Clock } from '@metad/foundation';
import {
  activeMemberNames,
  diskIdsOfMembers,
  isMoving,
  type ReplicaMove,
  type SystemState,
} from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { PeerHandshake } from '../joining/peer-handshake.js';
import { nextMove, planPlacement, without, type PlacementPlan } from './placement-plan.js';

/** Maximum number of replicas that are copied to one node at a time. */
export const copiesPerNodeMax = 4;
/** A copy that has taken this long no longer counts towards `copiesPerNodeMax`. */
export const copyCountedMs = 30_000;
/** Maximum number of moves in one entry of partition 0. */
const movesPerEntryMax = 64;
/** Interval between the checks of which members answer, while replicas have to move. */
const probeMs = 2_000;
/** Moves are planned around a member that has not answered for this long. */
export const unreachableAfterMs = 10_000;

/**
 * Starts the moves that bring the replicas in line with the replication factor and the members. It
 * runs on the leader of partition 0, and stores nothing that a new leader would need.
 *
 * Planning is outside the state machine, so it can change without a feature level. The replicas of
 * a failed node are not moved automatically, because every restart would then cause copying.
 */
@Injectable()
export class PlacementPlanner {
  /** The plan is kept while its inputs stay the same, so that moves in progress do not alter it. */
  private cached: { readonly inputs: string; readonly plan: PlacementPlan } | null = null;
  /** The state and the term of the last completed run, and whether that run left nothing to do. */
  private lastRun: { state: SystemState; term: number | null; isDone: boolean } | null = null;
  private isRunning = false;
  private probedAt = -Infinity;
  /** For each member that missed the last probe, the time of the first probe that it missed. */
  private silentSince = new Map<string, number>();
  /** For each moving partition, when this node first saw the current generation. */
  private startedAt = new Map<number, { readonly generation: number; readonly at: number }>();

  constructor(
    @Inject(ConsensusService)
    private readonly consensus: Pick<ConsensusService, 'termOf' | 'proposeSystem'>,
    @Inject(PartitionStateMachines)
    private readonly machines: Pick<PartitionStateMachines, 'system'>,
    @Inject(PeerHandshake) private readonly handshake: Pick<PeerHandshake, 'hello' | 'greetAll'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  /** Starts the moves that are due. Called periodically while this node leads partition 0. */
  async advance(state: SystemState): Promise<void> {
    if (state.placement === undefined) this.cached = null;
    if (state.placement === undefined || this.isRunning) return;
    const term = this.consensus.termOf(SYSTEM_PARTITION);
    const { lastRun } = this;
    const isUnchanged = lastRun?.state === state && lastRun.term === term;
    if (isUnchanged && (lastRun.isDone || !this.isProbeDue())) return;
    this.isRunning = true;
    try {
      const isDone = this.silentSince.size === 0 && !this.hasWork(state);
      if (!isDone && this.isProbeDue()) await this.probe(state);
      if (!isDone) await this.startMoves(this.machines.system.state() ?? state);
      this.lastRun = { state, term, isDone };
    } finally {
      this.isRunning = false;
    }
  }

  /** Returns the plan that this node follows if it leads partition 0, and a new plan otherwise. */
  planFor(state: SystemState): PlacementPlan {
    const term = this.consensus.termOf(SYSTEM_PARTITION);
    if (term === null) return planPlacement(state);
    const { members, pinned, placement } = state;
    const unreachable = this.unreachable();
    const inputs = JSON.stringify([term, members, pinned, placement?.factor, unreachable]);
    if (this.cached?.inputs !== inputs) {
      this.cached = { inputs, plan: planPlacement(state, unreachable) };
    }
    return this.cached.plan;
  }

  /** Returns the members that the plan avoids because they have not answered for a while. */
  unreachable(): string[] {
    const isOverdue = (since: number): boolean => this.probedAt - since >= unreachableAfterMs;
    return [...this.silentSince].filter(([, since]) => isOverdue(since)).map(([node]) => node);
  }

  /** Asks all members, and returns those that do not answer from their registered disk. */
  async findSilentMembers(state: SystemState): Promise<string[]> {
    const heard = [this.handshake.hello(), ...(await this.handshake.greetAll())];
    return Object.entries(diskIdsOfMembers(state))
      .filter(([name, disk]) => !heard.some((one) => one.node === name && one.identity === disk))
      .map(([name]) => name);
  }

  private isProbeDue(): boolean {
    return this.clock.monotonic() - this.probedAt >= probeMs;
  }

  private async probe(state: SystemState): Promise<void> {
    // After a pause in the probes, nothing is known about how long a member has been silent.
    const isContinued = this.clock.monotonic() - this.probedAt < unreachableAfterMs;
    const silent = await this.findSilentMembers(state);
    const now = this.clock.monotonic();
    const since = (node: string): number => (isContinued ? this.silentSince.get(node) : now) ?? now;
    this.silentSince = new Map(silent.map((node) => [node, since(node)]));
    this.probedAt = now;
  }

  private hasWork(state: SystemState): boolean {
    return this.planFor(state).some(
      (planned, at) =>
        isMoving(state, asPartitionId(at + 1)) || nextMove(state, at + 1, planned) !== null,
    );
  }

  private async startMoves(state: SystemState): Promise<void> {
    const moves = this.dueMoves(state);
    if (moves.length === 0) return;
    const stamp = createLogEntryHeaderFields(this.clock, state.featureLevel);
    await this.consensus.proposeSystem(stamp, { type: 'MoveReplicas', moves });
    const targets = Object.fromEntries(moves.map(({ partition, target }) => [partition, target]));
    this.logger.info({ targets }, 'moving replicas');
  }

  private dueMoves(state: SystemState): ReplicaMove[] {
    const active = activeMemberNames(state);
    const unreachable = this.unreachable();
    const silent = [...this.silentSince.keys()];
    // A member that has only just stopped answering may be restarting, so its moves are postponed.
    const doubtful = without(silent, unreachable).filter((node) => active.includes(node));
    const avoided = without(silent, doubtful);
    const copies = this.countCopies(state);
    const moves: ReplicaMove[] = [];
    for (const [at, planned] of this.planFor(state).entries()) {
      const move = nextMove(state, at + 1, planned, avoided);
      if (move === null || move.target.some((node) => doubtful.includes(node))) continue;
      const [destination] = without(move.target, state.placement?.partitions[at]?.holders ?? []);
      if (destination !== undefined) {
        const running = copies.get(destination) ?? 0;
        if (running >= copiesPerNodeMax) continue;
        copies.set(destination, running + 1);
      }
      if (moves.push(move) === movesPerEntryMax) break;
    }
    return moves;
  }

  /** Returns the number of recently started copies to each node. */
  private countCopies({ placement }: SystemState): Map<string, number> {
    const now = this.clock.monotonic();
    const before = this.startedAt;
    this.startedAt = new Map();
    const copies = new Map<string, number>();
    placement?.partitions.forEach(({ generation, target, settled }, at) => {
      const [destination] = without(target, settled);
      if (destination === undefined) return;
      const known = before.get(at + 1);
      const started = known?.generation === generation ? known : { generation, at: now };
      this.startedAt.set(at + 1, started);
      if (now - started.at >= copyCountedMs) return;
      copies.set(destination, (copies.get(destination) ?? 0) + 1);
    });
    return copies;
  }
}

import { Inject, Injectable } from '@nestjs/common';
import { SYSTEM_PARTITION } from '@metad/contract';
import {
  PeriodicTask,
  type Clock,
  type NodeName,
  type PartitionId,
  type Term,
} from '@metad/foundation';
import {
  holdsPlacedReplicas,
  findPauseRefusal,
  writesPausedError,
  type SystemCommand,
  type SystemCommandResult,
  type SystemState,
} from '@metad/state-machine';
import {
  decideClusterMembershipToJoin,
  NotAdmitted,
  parseIncarnation,
  Superseded,
  supersedes,
  type IncarnationLineage,
  type JoinHandshake,
} from '@metad/raft';
import { FatalErrorReporter } from '../../common/fatal-error-reporter.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { PeerHandshake } from '../joining/peer-handshake.js';
import { PlacementPlanner } from '../placement/placement-planner.js';
import { membersOf, ReplicaMover } from '../placement/replica-mover.js';
import { SharedTablesGuard } from './shared-tables-guard.js';

const roundMs = 200;
/**
 * Maximum number of Raft membership changes that one run of the periodic task starts. Each change
 * can make a leader send a whole partition to a new replica.
 */
const changesPerRound = 64;
const linearizeMs = 1_000;
/**
 * How long a join request is remembered. A joining node repeats its request several times per
 * second.
 */
const askerMs = 5_000;
const askersMax = 32;
/**
 * This node repeats its handshake with its peers once in this many runs of the periodic membership
 * task. The handshake checks that this node is still a member. It also informs nodes that were
 * excluded when the cluster was recovered from the loss of a majority.
 */
const doubtRounds = 10;

/** A node that has sent `node.hello` to find or join the cluster. */
export type JoiningNode = Pick<
  JoinHandshake,
  'node' | 'identity' | 'hasLog' | 'incarnation' | 'former'
>;

type Handshake = Pick<PeerHandshake, 'hello' | 'greetAll' | 'markSuperseded' | 'announcements'>;

/**
 * Moves each partition's replicas to the nodes that the system partition assigns.
 *
 * Each partition's leader changes that partition's Raft configuration. The system partition's
 * leader admits joining nodes and starts the moves of replicas. It also revokes a leaving node's disk id (the id of its data
 * directory) once the node holds no replicas. Every step is derived from the current state, so a
 * crash leaves nothing to clean up.
 */
@Injectable()
@RunsInBackground()
export class MembershipReconciler implements BackgroundTask {
  private readonly rounds: PeriodicTask;
  private readonly askers = new Map<string, { readonly asker: JoiningNode; readonly at: number }>();
  /** Caches the partitions (`done`) that need no Raft membership change in the state `state`. */
  private settled: { readonly state: SystemState; readonly done: Set<PartitionId> } | null = null;
  /** For each partition, the nodes that are holding up its pending Raft membership change. */
  readonly waiting = new Map<PartitionId, readonly NodeName[]>();
  private doubts = 0;
  private calls = 0;
  /** A peer that has reported a newer incarnation of the cluster, until that has been checked. */
  private newerPeer: string | null = null;
  /**
   * For each partition that this node leads, the Raft term in which this node last refreshed the
   * cluster's member list. A new term causes another refresh.
   */
  private currentIn: ReadonlyMap<PartitionId, Term | null> = new Map();
  private readonly onError: (error: unknown) => void;
  private leave: () => void = () => undefined;

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    @Inject(PeerHandshake) private readonly handshake: Handshake,
    @Inject(FatalErrorReporter) private readonly fatalErrors: Pick<FatalErrorReporter, 'report'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) logger: Logger,
    @Inject(ReplicaMover) private readonly mover: Pick<ReplicaMover, 'advance'>,
    @Inject(PlacementPlanner) private readonly planner: Pick<PlacementPlanner, 'advance'>,
    @Inject(SharedTablesGuard) private readonly tables: Pick<SharedTablesGuard, 'check'>,
  ) {
    this.onError = (error: unknown): void =>
      logger.debug({ err: error }, 'failed to advance a membership change; retrying');
    this.rounds = new PeriodicTask(clock, roundMs, () => this.round(), this.onError);
    handshake.announcements.subscribe((peer) => this.noteIfNewer(peer));
  }

  start(): void {
    this.rounds.start();
  }

  stop(): Promise<void> {
    return this.rounds.stop();
  }

  /**
   * Sets the callback that is called repeatedly while this node is being removed from the cluster.
   */
  onLeaving(leave: () => void): void {
    this.leave = leave;
  }

  /** Records a `node.hello` from another node, which may be a request to join. */
  recordHello(asker: JoiningNode): void {
    const { askers } = this;
    this.noteIfNewer(asker);
    if (asker.hasLog) {
      if (askers.get(asker.node)?.asker.identity === asker.identity) askers.delete(asker.node);
    } else if (askers.size < askersMax || askers.has(asker.node)) {
      askers.set(asker.node, { asker, at: this.clock.monotonic() });
    }
  }

  private noteIfNewer(peer: IncarnationLineage & { readonly node: string }): void {
    const state = this.machines.system.state();
    if (state !== null && supersedes(peer, state)) this.newerPeer = peer.node;
  }

  /**
   * Returns the nodes with an empty data directory that have recently asked to join the cluster.
   */
  joiningNodes(): readonly JoiningNode[] {
    const since = this.clock.monotonic() - askerMs;
    for (const [node, { at }] of this.askers) if (at < since) this.askers.delete(node);
    const disks = this.machines.members?.disks;
    const askers = [...this.askers.values()].map(({ asker }) => asker);
    const forgotten = this.machines.system.state()?.forgotten;
    return askers.filter(
      ({ node, identity }) => disks?.[node] !== identity && forgotten?.[node] !== identity,
    );
  }

  /**
   * Proposes a cluster-level command, such as adding a member. Must be called on the system
   * partition's leader.
   */
  async propose(command: SystemCommand): Promise<SystemCommandResult> {
    const { consensus, machines, clock } = this;
    // The log of partition 0 is never trimmed, so retries must not reach it.
    if (findPauseRefusal(machines.system.state(), command) !== null) throw writesPausedError();
    const stamp = createLogEntryHeaderFields(clock, machines.system.state()?.featureLevel ?? 1);
    return consensus.proposeSystem(stamp, command);
  }

  private async round(): Promise<void> {
    const { machines, consensus } = this;
    const known = machines.system.state();
    if (known === null) return;
    await this.checkOwnMembership(known);
    await this.tables.check();
    this.callOtherIncarnations(known);
    await this.refreshMembers();
    const state = machines.system.state() ?? known;
    await this.move(state);
    if (consensus.serves(SYSTEM_PARTITION)) {
      // The round does not wait, because the planner may be waiting for a member that is down.
      this.planner.advance(machines.system.state() ?? state).catch(this.onError);
      await this.admit(state);
      await this.forget(state);
    }
  }

  /**
   * Tells the nodes of other incarnations about this one, if this node leads the system partition
   * of a restored cluster. Otherwise, those nodes could restart, form a quorum of their own and
   * serve obsolete data.
   */
  private callOtherIncarnations({ incarnation, former = [] }: SystemState): void {
    const { consensus, handshake } = this;
    const isRestored = former.length > 0 || parseIncarnation(incarnation) !== null;
    this.calls = isRestored && consensus.serves(SYSTEM_PARTITION) ? this.calls + 1 : 0;
    if (this.calls % doubtRounds !== 1) return;
    handshake.announcements.publish({
      node: consensus.node.self,
      incarnation,
      former: [...former],
    });
    // The round does not wait, because a peer that is down can take a second to time out.
    handshake
      .greetAll()
      .then((heard) => heard.forEach((peer) => this.noteIfNewer(peer)), this.onError);
  }

  /**
   * Catches up with the cluster's member list after this node becomes a partition's leader. With a
   * stale list, the node could add removed members back to the partition.
   */
  private async refreshMembers(): Promise<void> {
    const { consensus } = this;
    const led = consensus.ledPartitions().map((id) => [id, consensus.termOf(id)] as const);
    const isNew = led.filter(([id, term]) => this.currentIn.get(id) !== term);
    if (isNew.length === 0) return;
    await consensus.linearize(SYSTEM_PARTITION, linearizeMs);
    // Recheck the Raft configuration of the partitions that this node has just started to lead,
    // because the previous leader may have changed it.
    for (const [id] of isNew) this.settled?.done.delete(id);
    this.currentIn = new Map(led);
  }

  /**
   * Starts the next Raft membership change in each partition that this node leads and whose
   * replicas are not yet on their assigned nodes.
   */
  private async move(state: SystemState): Promise<void> {
    const { consensus } = this;
    const inputs = ['members', 'pinned', 'placement'] as const;
    if (this.settled === null || inputs.some((key) => this.settled?.state[key] !== state[key])) {
      this.settled = { state, done: new Set() };
      this.waiting.clear();
    }
    const { done } = this.settled;
    let changes = 0;
    for (const partition of consensus.ledPartitions()) {
      if (changes === changesPerRound) return;
      const term = consensus.termOf(partition);
      // In a term that began after the last refresh, `state` may be older than the state on which
      // the previous leader acted.
      if (done.has(partition) || term === null || this.currentIn.get(partition) !== term) continue;
      const step = await this.mover.advance(state, partition, term);
      if (step?.kind === 'settled') done.add(partition);
      if (step?.kind === 'change') changes += 1;
      if (step?.kind === 'wait' && step.for.length > 0) this.waiting.set(partition, step.for);
      else this.waiting.delete(partition);
    }
  }

  /**
   * Admits each node that an operator has added and that has asked to join with an empty data
   * directory.
   */
  private async admit(state: SystemState): Promise<void> {
    for (const { node, identity: disk } of this.joiningNodes()) {
      const isExpected = state.members.some((one) => one.node === node && one.disk === null);
      if (!isExpected) continue;
      const heard = [this.handshake.hello(), ...(await this.handshake.greetAll())];
      if (!isWaitingToJoin(heard, node, disk) || !haveForgotten(state, heard, node)) continue;
      const { zone, tables } = heard.find((one) => one.node === node) ?? {};
      const hasFactor = state.placement !== undefined;
      if (hasFactor && tables !== 'shared') continue;
      await this.propose({ type: 'AdmitDisk', node, disk, ...(hasFactor && zone && { zone }) });
    }
  }

  /**
   * Revokes the disk id (the id of the data directory) of each leaving member, once no partition's
   * Raft configuration includes that member. With a replication factor, the settled moves show this
   * for the user partitions.
   */
  private async forget(state: SystemState): Promise<void> {
    const { consensus } = this;
    for (const { node, disk, leaving } of state.members) {
      if (leaving === undefined || disk === null || holdsPlacedReplicas(state, node)) continue;
      const partitions = state.placement ? [SYSTEM_PARTITION] : consensus.node.partitions();
      let isGone = true;
      for (const partition of partitions) {
        isGone = isGone && !this.counts(partition, node);
        // The local Raft configuration may be stale. Catch up with the leader, then check again
        // that the leaving node is not in the configuration.
        if (isGone) await consensus.linearize(partition, linearizeMs);
        isGone = isGone && !this.counts(partition, node);
      }
      if (isGone) await this.propose({ type: 'ForgetDisk', node, disk });
    }
  }

  private counts(partition: PartitionId, node: string): boolean {
    const status = this.consensus.node.status(partition);
    if (status === null || (status.state !== 'running' && status.state !== 'quiet')) return true;
    // Also look for the node in the latest uncommitted Raft configuration, which may still commit.
    return [status.conf, status.confInForce].some((conf) => membersOf(conf).includes(node));
  }

  /**
   * Asks the peers whether this node is still a member, and stops the node if not. A node that
   * hears from no leader may have been removed or replaced.
   */
  private async checkOwnMembership({ members }: SystemState): Promise<void> {
    const { consensus, handshake, fatalErrors, newerPeer } = this;
    const own = members.find(({ node }) => node === consensus.node.self);
    const isLed = consensus.leaderOf(SYSTEM_PARTITION) !== null;
    const isSure = own?.leaving === undefined && isLed && newerPeer === null;
    this.doubts = isSure ? 0 : this.doubts + 1;
    if (newerPeer === null && this.doubts % doubtRounds !== 1) return;
    if (own?.leaving !== undefined) this.leave();
    this.newerPeer = null;
    const self = handshake.hello();
    const heard = await handshake.greetAll(newerPeer === null ? [] : [newerPeer]);
    try {
      decideClusterMembershipToJoin(self, heard, self.disks);
    } catch (error) {
      if (!(error instanceof NotAdmitted)) throw error;
      try {
        if (error instanceof Superseded) await handshake.markSuperseded(error.message);
      } finally {
        fatalErrors.report(error);
      }
    }
  }
}

/**
 * Returns true if the node answers now with this empty disk, and no peer has revoked the disk. A
 * request to join is remembered for a while, during which its disk can be lost or removed.
 */
const isWaitingToJoin = (heard: readonly JoinHandshake[], node: string, disk: string): boolean =>
  heard.some((one) => one.node === node && one.identity === disk && !one.hasLog) &&
  !heard.some(({ forgotten }) => forgotten.includes(disk));

/**
 * Returns true if the replacement of a node may join. Every member must first have durably recorded
 * that the node's old data directory is revoked. Otherwise, the old directory could come back into
 * use, and the same node could vote twice.
 */
function haveForgotten(
  { members, forgotten }: SystemState,
  heard: readonly JoinHandshake[],
  node: string,
): boolean {
  const before = forgotten?.[node];
  if (before === undefined) return true;
  const recorded = heard.filter((one) => one.forgotten.includes(before)).map((one) => one.node);
  const counting = members.filter(({ disk }) => disk !== null);
  return counting.every((member) => recorded.includes(member.node));
}

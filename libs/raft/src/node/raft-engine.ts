import type { LogIndex, NodeName, PartitionId, Term } from '@metad/foundation';
import type { Message, Ready, MessageRejectionReason } from '../core/index.js';
import { QuiescenceTracker } from './quiescence-tracker.js';
import { FastFailover, isVoteRequest } from './leadership/fast-failover.js';
import { LeaderBalancer } from './leadership/leader-balancer.js';
import { HeartbeatBuilder } from './leadership/heartbeat-builder.js';
import { FRAME_KIND } from './frame/round-frame.js';
import { computeTickTiming, type NodeLimits, type RaftNodeOptions } from './node-options.js';
import {
  sumPeerLinkStats,
  countPartitionsByState,
  NodeStats,
  type NodeStatsSnapshot,
} from './node-stats.js';
import type { Partition } from './partition/partition.js';
import { RecoveryManager } from './partition/recovery-manager.js';
import { DeadlineSweeper } from './partition/deadline-sweeper.js';
import { ClusterDiskSpace } from './peer/cluster-disk-space.js';
import { ClusterMemory } from './peer/cluster-memory.js';
import type { LivenessChange } from './peer/peer-liveness.js';
import { PeerMarks } from './peer/peer-marks.js';
import { PeerLinks } from './peer/peer-links.js';
import type { LeaderChange } from './raft-node-port.js';
import { BaseKeeper } from './retention/base-keeper.js';
import { BaseTransfer } from './retention/base-transfer.js';
import { Ticker } from './round/ticker.js';
import { Applier } from './round/applier.js';
import { RaftLoop } from './round/raft-loop.js';
import { SlownessDetector } from './slowness/slowness-detector.js';
import { WriteTimer } from './slowness/write-timer.js';
import { SnapshotManager } from './snapshot/snapshot-manager.js';

const intervalTicks = 20; // Ticks between updates of the load and worst-delay statistics.
// A tick that is more than this many ticks late means that the event loop stalled.
const stallTicks = 4;
/**
 * How long a leader is short of disk space before it hands its partitions over. The disks of all
 * nodes tend to fill up together, and each node measures its own only once per second.
 */
const handOverAfterMs = 1_250;

/**
 * Connects the components of a Raft node and drives them from one timer. The engine makes no
 * decisions itself: each handler passes one event to the components that need it.
 */
export class RaftEngine {
  readonly partitions = new Map<PartitionId, Partition>();
  readonly stats = new NodeStats();
  readonly peers: PeerLinks;
  readonly marks: PeerMarks;
  readonly disks: ClusterDiskSpace;
  readonly memory: ClusterMemory;
  readonly rounds: RaftLoop;
  readonly activity: QuiescenceTracker;
  readonly watched = new DeadlineSweeper();
  readonly snapshots: SnapshotManager;
  readonly refills: RecoveryManager;
  readonly bases: BaseKeeper | null;
  readonly leaderListeners: ((change: LeaderChange) => void)[] = [];
  // Callbacks that run after every tick of the node's timer.
  readonly tickListeners: (() => void)[] = [];
  /** Called when the leader of `term` tells this node to take over a partition. */
  onTimeoutNow: (partition: Partition, term: Term) => void = () => undefined;
  draining = false;
  stopped = false;
  isBypassed = false;
  private readonly writes: WriteTimer;
  private readonly slownessDetector: SlownessDetector;
  private readonly applier: Applier;
  private readonly baseTransfer: BaseTransfer;
  private readonly failover: FastFailover;
  readonly spreader: LeaderBalancer;
  private readonly spreadTicks: number;
  /**
   * The tick at which a partition's leader last changed. Leader rebalancing pauses after such a
   * change, because other elections may still be running.
   */
  private leadersChangedAt = 0;
  private readonly tickMs: number;
  private readonly retryMs: number;
  private readonly heartbeatBuilder: HeartbeatBuilder;
  private readContext: number;
  private ticks = 0;
  /** How long this node has been short of disk space since it last tried to hand over. */
  private shortOfSpaceMs = 0;
  private readonly ticker: Ticker;

  constructor(
    private readonly options: RaftNodeOptions,
    private readonly limits: NodeLimits,
  ) {
    const { random, log, isStandby = false, coreUse = null, leaderPlacement } = options;
    const { tickMs } = computeTickTiming(limits);
    this.tickMs = tickMs;
    this.ticker = new Ticker(options.clock, options.turns, tickMs, {
      onTick: (late) => this.tick(late),
      isIdle: () => this.activity.isIdle,
    });
    this.retryMs = Math.max(tickMs, limits.electionMs / 4);
    const boot = random.below(0x1_0000_0000);
    this.heartbeatBuilder = new HeartbeatBuilder(
      boot,
      log.mark(),
      isStandby,
      coreUse,
      leaderPlacement,
    );
    // ReadIndex request ids start at a random value, so that a late response to a request from
    // before a restart cannot match a new request.
    this.readContext = random.below(0x1_0000_0000) * 0x10_0000;
    this.peers = new PeerLinks(options, limits, this.peerEvents());
    this.disks = new ClusterDiskSpace(log, this.peers);
    this.memory = new ClusterMemory(this.peers, leaderPlacement);
    const keepTicks = Math.ceil(limits.keepMarksMs / tickMs);
    this.marks = new PeerMarks(options.log, this.peers, this.heartbeatBuilder, keepTicks);
    this.applier = new Applier({
      clock: options.clock,
      msPerTurn: limits.applyMsPerTurn,
      entriesPerTurn: limits.applyEntriesPerTurn,
      entriesPerPartitionTurn: limits.applyEntriesPerPartitionTurn,
      onApplied: (partition, count) => this.onApplied(partition, count),
      onApplyFailed: (partition, error) => this.fail(partition, error),
    });
    this.writes = new WriteTimer(options.clock);
    this.slownessDetector = new SlownessDetector(options, limits, {
      peers: this.peers,
      writes: this.writes,
      members: () => this.members(),
      proposals: () => this.stats.proposals,
      onLogFailed: (error) => this.onLogFailed(error),
    });
    this.rounds = this.makeRounds();
    this.activity = new QuiescenceTracker(this.peers, limits.quietAfterTicks);
    this.failover = new FastFailover(this.peers, this.activity);
    this.spreader = new LeaderBalancer(this.peers, this.giveTo.bind(this), leaderPlacement);
    this.spreadTicks = Math.max(1, Math.round(limits.spreadMs / tickMs));
    this.refills = new RecoveryManager(options, limits, {
      partition: (id) => this.partitions.get(id) ?? null,
      onSuspended: (partition) => this.onSuspended(partition),
      onTakingPart: (partition) => this.onTakingPart(partition),
      reserveSpace: (partition, commands) => this.disks.reserve(partition, commands),
      onAsked: (partition) => this.activity.wake(partition),
      onLogFailed: (error) => this.onLogFailed(error),
      onFailed: (partition, error) => this.fail(partition, error),
    });
    this.snapshots = new SnapshotManager(options, limits, {
      onInstalled: (partition, index) => this.onInstalled(partition, index),
      onFailed: (partition, error) => this.fail(partition, error),
      onTransferred: (partition, peer, delivered) => this.onTransferred(partition, peer, delivered),
      onMessage: (partition, message) => this.onMessage(partition, message),
      onMalformed: () => void (this.stats.malformedFrames += 1),
      partition: (id) => this.partitions.get(id) ?? null,
    });
    this.baseTransfer = new BaseTransfer(options, limits);
    this.bases = this.makeBaseKeeper();
  }

  /** True if this node gives up its leaderships because it is slow or bypassed. */
  get isSlow(): boolean {
    if (this.isBypassed) return true;
    return this.slownessDetector.slowness !== null && this.options.avoidsSlowNode !== false;
  }

  /** True if a log write has been running for an election timeout. */
  get isDiskHanging(): boolean {
    return this.slownessDetector.writeRunningMs >= this.limits.electionMs;
  }

  /** Returns the cluster's members, or else this node and the peers that it has met. */
  members(): readonly NodeName[] {
    const { peers } = this;
    return this.options.members?.() ?? [peers.self, ...[...peers.all()].map(({ peer }) => peer)];
  }

  async start(): Promise<void> {
    this.measureResources();
    await this.peers.listen(this.options.members?.() ?? []);
    this.ticker.start();
  }

  add(partition: Partition): void {
    this.partitions.set(partition.id, partition);
    if (partition.refill === null) {
      this.activity.add(partition);
      this.failover.onOpened(partition);
    }
    this.rounds.touch(partition);
  }

  /**
   * Starts draining: the node rejects new proposals, and peers stop transferring leadership to it.
   */
  drain(isFaulty: boolean): void {
    this.draining = true;
    this.heartbeatBuilder.setFaulty(isFaulty);
    this.heartbeatBuilder.declineLeadership(true, this.isSlow);
    // The peers must learn of the drain before this node stops, or they count a failure.
    for (const link of this.peers.all()) link.announce();
  }

  undrain(): void {
    this.draining = false;
    this.heartbeatBuilder.setFaulty(false);
    this.heartbeatBuilder.declineLeadership(false, this.isSlow);
  }

  setBypassed(isBypassed: boolean): void {
    this.isBypassed = isBypassed;
    this.heartbeatBuilder.declineLeadership(this.draining, this.isSlow);
    for (const link of this.peers.all()) link.probe();
  }

  /**
   * Stops ticks and message processing. Fails all pending proposals, reads, and callers that wait
   * for an index to be applied.
   */
  halt(reason: string): void {
    if (this.stopped) return;
    this.stopped = true;
    this.rounds.stop();
    this.ticker.stop();
    this.bases?.stop();
    for (const partition of this.partitions.values()) partition.settleAll(reason);
  }

  nextReadContext(): number {
    this.readContext += 1;
    return this.readContext;
  }

  /** Resolves when the current log write has finished. */
  settled(): Promise<void> {
    return this.rounds.settled();
  }

  statsSnapshot(proposalsInFlight: number): NodeStatsSnapshot {
    const { taken: snapshotsTaken, failures: snapshotFailures } = this.snapshots;
    return {
      ...this.stats.counters(),
      ...countPartitionsByState(this.partitions.values()),
      ...sumPeerLinkStats(this.peers.all()),
      gathersLeaders: this.peers.mayGather,
      writeRunningMs: this.slownessDetector.writeRunningMs,
      slowness: this.slownessDetector.slowness,
      proposalsInFlight,
      snapshotsTaken,
      snapshotFailures,
    };
  }

  /** Stops one replica permanently after an error. The node's other replicas keep running. */
  fail(partition: Partition, fault: unknown): void {
    if (partition.state === 'stopped') return;
    const error = fault instanceof Error ? fault : new Error(String(fault));
    for (const { peer } of this.peers.all()) this.peers.of(peer).postStopped(partition.id);
    this.stopReplica(partition, error.message);
    this.options.onPartitionStopped?.(partition.id, error);
  }

  /**
   * Stops a replica and removes it from the node. Resolves when nothing uses the replica's state
   * machine or writes its files any more.
   */
  async remove(partition: Partition): Promise<void> {
    this.partitions.delete(partition.id);
    this.stopReplica(partition, `this node is deleting its replica of partition ${partition.id}`);
    await partition.backgroundTasks;
    await this.snapshots.release(partition);
    await this.rounds.written(partition);
  }

  private stopReplica(partition: Partition, reason: string): void {
    partition.state = 'stopped';
    partition.reason = reason;
    partition.role = 'follower';
    partition.leader = null;
    partition.serving = false;
    this.activity.remove(partition);
    partition.settleAll(reason);
    this.announce(partition);
  }

  private makeBaseKeeper(): BaseKeeper | null {
    const { options, limits, peers } = this;
    if (options.retention === undefined) return null;
    return new BaseKeeper(options, options.retention, limits, {
      partitions: this.partitions,
      snapshots: this.snapshots,
      transfer: this.baseTransfer,
      livePeers: () => [...peers.all()].map(({ peer }) => peer).filter((one) => peers.isAlive(one)),
      appliedCount: () => this.stats.applied,
    });
  }

  private makeRounds(): RaftLoop {
    const { log, turns, clock } = this.options;
    const parts = { log, turns, writes: this.writes, applier: this.applier, stats: this.stats };
    return new RaftLoop(parts, {
      proposalsPerRoundMax: this.limits.proposalsPerRoundMax,
      proposalBytesPerRoundMax: this.limits.uncommittedBytesMax >> 2,
      nextReadContext: () => this.nextReadContext(),
      readRetryAt: () => clock.monotonic() + this.retryMs,
      reserveSpace: (partition, commands) => this.disks.reserve(partition, commands),
      post: (partition, messages) => this.post(partition, messages),
      endTurn: (batch) => this.peers.endTurn(batch),
      flush: () => this.peers.flush(),
      onRoleChange: (partition) => this.onRoleChange(partition),
      onSnapshotStored: (partition, ready) => this.onSnapshotStored(partition, ready),
      onPartitionFailed: (partition, error) => this.fail(partition, error),
      onLogFailed: (error) => this.onLogFailed(error),
    });
  }

  private peerEvents(): ConstructorParameters<typeof PeerLinks>[2] {
    return {
      beat: () => this.heartbeatBuilder.current,
      members: () => this.members(),
      onMessage: (id, message) => {
        const partition = this.partitions.get(id);
        if (partition !== undefined) this.onMessage(partition, message);
      },
      onQuiet: (from, notice) => {
        const partition = this.partitions.get(notice.partition);
        if (partition?.isLive === true) this.activity.onQuiet(partition, from, notice);
      },
      onAwake: (id) => this.wakeById(id),
      onStopped: (from, id) => {
        const partition = this.partitions.get(id);
        if (partition?.isLive === true && this.failover.onDown(partition, from)) {
          this.rounds.touch(partition);
        }
      },
      onUnreachable: (id, peer) => this.onUnreachable(id, peer),
      onQuietLost: (id) => this.wakeById(id),
      onPeerChange: (peer, change) => this.onPeerChange(peer, change),
      isAnswered: (from, mark) => this.refills.answer(this.partitions.values(), from, mark),
      keptMark: (peer) => this.options.log.keptMarks().get(peer) ?? null,
      onSideFrame: (from, frame, respond) => {
        if (frame[0] === FRAME_KIND.snapshot) this.snapshots.onFrame(from, frame, respond);
        else if (frame[0] === FRAME_KIND.base) this.baseTransfer.onFrame(frame, respond);
        else if (frame[0] === FRAME_KIND.delay) this.slownessDetector.onFrame(frame, respond);
        else if (frame[0] === FRAME_KIND.service)
          this.options.onServiceFrame?.(from, frame, respond);
        else this.refills.onFrame(frame, respond);
      },
      onMalformed: () => void (this.stats.malformedFrames += 1),
      onInput: () => this.rounds.schedule(),
    };
  }

  private tick(lateMs: number): void {
    if (this.stopped) return;
    this.ticks += 1;
    this.stats.ticked(lateMs);
    // After an event loop stall, leaders send heartbeats at once, before followers time out.
    const stalled = lateMs > stallTicks * this.tickMs;
    for (const partition of this.activity.partitions()) this.tickPartition(partition, stalled);
    this.failover.endTick();
    // A node that is short of space needs current reports of its peers to decide who should lead.
    this.peers.tick(this.activity.isIdle && this.disks.own === 'enough');
    this.measureResources();
    this.measureSlowness(lateMs);
    this.maybeHandOverForDiskSpace();
    this.watched.sweep(this.options.clock.monotonic(), this.rounds);
    if (this.ticks % intervalTicks === 0) this.endInterval();
    this.refills.tick();
    this.marks.tick();
    this.bases?.tick();
    this.maybeSpread();
    for (const listener of this.tickListeners) listener();
    this.rounds.schedule();
  }

  private tickPartition(partition: Partition, stalled: boolean): void {
    try {
      const { replica } = partition;
      const isStalledLeader = stalled && partition.role === 'leader';
      // A stalled leader sends a heartbeat on every tick, so it must check for idleness first.
      // Otherwise the heartbeats of many idle partitions could keep the node stalled for ever.
      if (isStalledLeader) this.activity.maybeQuiesce(partition);
      if (partition.state === 'quiet') return;
      let hasWork = this.failover.tick(partition) || replica.tick();
      // After an event loop stall, the leader must send a heartbeat at once. A heartbeat is due
      // every two ticks, so tick the leader a second time.
      if (isStalledLeader) hasWork = replica.tick() || hasWork;
      if (hasWork && replica.hasReady()) this.rounds.touch(partition);
      else this.activity.maybeQuiesce(partition);
    } catch (error) {
      this.fail(partition, error);
    }
  }

  private endInterval(): void {
    this.stats.endInterval();
    this.peers.meet(this.options.members?.() ?? []);
    const seconds = (intervalTicks * this.tickMs) / 1000;
    this.heartbeatBuilder.measure(this.partitions.values(), seconds, this.peers.mayGather);
  }

  private measureResources(): void {
    this.disks.tick();
    this.memory.tick();
    this.heartbeatBuilder.setResources(this.disks.own, this.options.isMemoryFull?.() ?? false);
  }

  private measureSlowness(lateMs: number): void {
    if (this.options.isStarting?.() === true) return;
    const wasSlow = this.slownessDetector.slowness !== null;
    this.slownessDetector.tick(lateMs);
    const { slowness } = this.slownessDetector;
    if (wasSlow === (slowness !== null)) return;
    this.heartbeatBuilder.declineLeadership(this.draining, this.isSlow);
    // Report the change at once, because the peers of an idle node hear from it less often.
    for (const link of this.peers.all()) link.probe();
    this.options.onSlownessChange?.(slowness);
  }

  private maybeHandOverForDiskSpace(): void {
    this.shortOfSpaceMs = this.disks.own === 'enough' ? 0 : this.shortOfSpaceMs + this.tickMs;
    if (this.shortOfSpaceMs < handOverAfterMs) return;
    this.shortOfSpaceMs = 0;
    for (const partition of this.partitions.values()) {
      const successor = this.disks.successorOf(partition);
      if (successor !== null) this.giveTo(partition, successor);
    }
  }

  /**
   * Starts transferring the leadership of a partition to another node. If the partition was paused
   * because it was idle, it resumes ticking first.
   */
  giveTo(partition: Partition, to: NodeName): void {
    this.activity.wake(partition);
    partition.replica.transferLeadership(to);
    this.rounds.touch(partition);
  }

  private maybeSpread(): void {
    if (this.ticks % this.spreadTicks !== 0 || this.draining || this.isSlow) return;
    if (this.ticks - this.leadersChangedAt < this.spreadTicks) return;
    this.spreader.step(this.partitions.values());
  }

  private post(partition: Partition, messages: Ready['messages']): void {
    for (const message of messages) {
      if (message.kind === 'installSnapshot') this.snapshots.send(partition, message);
      else if (this.disks.maySend(partition, message)) this.peers.post(partition.id, message);
    }
  }

  private onMessage(partition: Partition, message: Message): void {
    if (!partition.isLive || this.stopped) return;
    if (this.isBacklogFull() && partition.role !== 'leader') return;
    if (!this.disks.admit(partition, message)) return;
    this.activity.onMessage(partition, message);
    try {
      const refusal = partition.replica.step(message);
      if (refusal !== null) {
        this.onRefused(partition, message, refusal);
        return;
      }
      if (isVoteRequest(message)) this.failover.onCandidate(partition, message);
      else if (message.kind === 'timeoutNow') this.onTimeoutNow(partition, message.term);
      this.rounds.touch(partition);
    } catch (error) {
      this.fail(partition, error);
    }
  }

  private isBacklogFull(): boolean {
    return this.rounds.unwrittenBytes >= this.limits.unwrittenBytesMax && this.isDiskHanging;
  }

  /** Counts a rejected message, and starts recovery if it shows that this replica lost entries. */
  private onRefused(partition: Partition, message: Message, refusal: MessageRejectionReason): void {
    this.stats.refused(refusal);
    if (refusal === 'forgotten') this.refills.onForgotten(partition, message);
  }

  private onSuspended(partition: Partition): void {
    this.activity.remove(partition);
    if (partition.role !== 'leader') return;
    partition.role = 'follower';
    partition.leader = null;
    this.onRoleChange(partition);
  }

  private wakeById(id: PartitionId): void {
    const partition = this.partitions.get(id);
    if (partition !== undefined) this.activity.wake(partition);
  }

  private onUnreachable(id: PartitionId, peer: NodeName): void {
    const partition = this.partitions.get(id);
    if (partition === undefined || !partition.isLive) return;
    partition.replica.reportUnreachable(peer);
    this.rounds.touch(partition);
  }

  private onPeerChange(peer: NodeName, change: LivenessChange): void {
    if (change === 'up' || change === 'restarted') this.stats.peerReturns += 1;
    const touched = this.failover.onPeerChange(peer, change, this.partitions.values());
    for (const partition of touched) this.rounds.touch(partition);
  }

  private onRoleChange(partition: Partition): void {
    if (partition.serving) {
      this.activity.wakeFollowers(partition);
      this.failover.onSteppedDown(partition);
    }
    partition.serving = false;
    this.leadersChangedAt = this.ticks;
    if (partition.role !== 'leader') {
      const { leader } = partition;
      partition.proposals.dropQueued(leader === null ? 'noLeader' : 'notLeader', leader);
    }
    this.announce(partition);
  }

  private onApplied(partition: Partition, count: number): void {
    const { appliedIndex, replica, waiters, proposals } = partition;
    this.stats.applied += count;
    partition.appliedSince += count;
    partition.idleTicks = 0;
    if (partition.role === 'leader') {
      if (!partition.serving && partition.stored.termAt(appliedIndex) === partition.term) {
        partition.serving = true;
        this.announce(partition);
      }
    }
    replica.applied(appliedIndex);
    if (waiters.waiting > 0) waiters.reached(appliedIndex);
    if (proposals.queued > 0) this.rounds.touchProposals(partition);
    if (replica.hasReady()) this.rounds.touch(partition);
    this.snapshots.maybeTake(partition);
  }

  private onSnapshotStored(partition: Partition, ready: Ready): void {
    if (ready.snapshot !== null) this.snapshots.install(partition, ready.snapshot);
  }

  /** Resumes a partition after its state machine has been restored to `index`. */
  onInstalled(partition: Partition, index: LogIndex): void {
    // Do nothing if the partition was stopped while its snapshot was being restored.
    if (partition.state !== 'installing') return;
    partition.appliedIndex = index;
    partition.proposals.skippedTo(index);
    partition.replica.applied(index);
    partition.waiters.reached(index);
    partition.state = partition.refill === null ? 'running' : 'corrupt';
    this.applier.resume(partition);
    this.rounds.touch(partition);
  }

  private onTakingPart(partition: Partition): void {
    this.activity.add(partition);
    this.rounds.touch(partition);
  }

  private onTransferred(partition: Partition, peer: NodeName, delivered: boolean): void {
    if (!partition.isLive) return;
    partition.replica.reportSnapshot(peer, delivered);
    this.rounds.touch(partition);
  }

  private onLogFailed(fault: unknown): void {
    if (this.stopped) return;
    const error = fault instanceof Error ? fault : new Error(String(fault));
    this.halt(`the write-ahead log failed: ${error.message}`);
    this.options.onFatal(error);
  }

  private announce(partition: Partition): void {
    const { id, term, leader, serving } = partition;
    const change = { partition: id, term, leader, serving };
    for (const listener of this.leaderListeners) listener(change);
  }
}

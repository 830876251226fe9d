import { Inject, Injectable } from '@nestjs/common';
import { SYSTEM_PARTITION } from '@metad/contract';
import { PeriodicTask, type Clock, type LogIndex, type PartitionId } from '@metad/foundation';
import { NoLeaderError, type RaftNode } from '@metad/raft';
import { CLOCK, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import type { Freshness } from '../../events/replica-ports.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { RAFT_NODE } from '../raft/raft-node-resources.js';
import { ReplicaLocator } from './replica-locator.js';

const checkMs = 500;
/** A replica counts as observed for this long after its freshness was read. */
const observedMs = 10_000;
/** Shorter election timeouts count as this one, because the checks are `checkMs` apart. */
const electionMsMin = 1_000;

// The following durations are multiples of the election timeout.
/** The time that Raft takes to notice the silence of an idle partition's leader. */
const silenceElections = 1.5;
/**
 * The age at which an active replica asks for a read index. A partition becomes idle sooner, so
 * these requests cannot keep it active.
 */
const confirmElections = 1.25;
/** The age at which a replica is stale. It covers an election that begins just before a request. */
const staleElections = 4;
/** The age at which a stale replica is current again. The gap prevents flapping. */
const currentElections = 2;

interface ReplicaState {
  /** The replica has applied every entry that was committed before this monotonic time. */
  currentAt: number;
  observedAt: number;
  /** True if the replica has been stale, and its age has not fallen far enough since. */
  isRecovering: boolean;
  /** The confirmation in progress. Its index is null until the leader has answered. */
  pending: { readonly askedAt: number; index: LogIndex | null } | null;
}

/**
 * Tracks when each local replica was last known to have applied all committed entries.
 *
 * A known leader is no proof of that. A follower keeps receiving heartbeats while its replies are
 * lost, or while its disk hangs or is full. An active replica therefore obtains a read index at
 * intervals, and is current as of the request once it has applied that index.
 *
 * An idle replica sends nothing. It had applied the whole log when it became idle, and Raft wakes
 * it when a new entry arrives, or when its leader steps down or goes silent.
 *
 * Only a replica that a watch or a peer observes obtains read indexes, because thousands of them
 * would delay the elections of a starting cluster. Until then, a known leader has to suffice.
 */
@Injectable()
@RunsInBackground()
export class ReplicaFreshnessMonitor implements BackgroundTask {
  private readonly replicas = new Map<PartitionId, ReplicaState>();
  private readonly checks: PeriodicTask;
  private readonly electionMs: number;

  constructor(
    @Inject(RAFT_NODE) private readonly node: RaftNode,
    @Inject(ReplicaLocator) private readonly locator: Pick<ReplicaLocator, 'isLocal'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(NODE_CONFIGURATION_TOKEN) { electionMs }: Pick<Configuration, 'electionMs'>,
  ) {
    this.electionMs = Math.max(electionMs, electionMsMin);
    this.checks = new PeriodicTask(clock, checkMs, () => this.checkAll());
  }

  start(): void {
    this.checks.start();
  }

  stop(): Promise<void> {
    return this.checks.stop();
  }

  /** A replica counts as current until its first check. */
  freshnessOf(partition: PartitionId): Freshness {
    const replica = this.replicas.get(partition);
    if (replica === undefined) return { ageMs: 0, isStale: false };
    const now = this.clock.monotonic();
    replica.observedAt = now;
    return { ageMs: now - replica.currentAt, isStale: this.isStale(replica, now) };
  }

  private isStale({ isRecovering, currentAt }: ReplicaState, now: number): boolean {
    return isRecovering || now - currentAt > staleElections * this.electionMs;
  }

  private checkAll(): void {
    const { node, locator, replicas } = this;
    const now = this.clock.monotonic();
    for (const partition of replicas.keys()) {
      if (!locator.isLocal(partition)) replicas.delete(partition);
    }
    // Counting the idle partitions costs much less than reading the status of each.
    const { partitions, quietPartitions } = node.stats();
    for (const partition of node.partitions()) {
      if (partition === SYSTEM_PARTITION || !locator.isLocal(partition)) continue;
      let replica = replicas.get(partition);
      if (replica === undefined) {
        replica = { currentAt: now, observedAt: -Infinity, isRecovering: false, pending: null };
        replicas.set(partition, replica);
      }
      const isObserved = now - replica.observedAt < observedMs;
      // A stale replica loses its watches, but must not look current for that reason.
      if (isObserved && this.isStale(replica, now)) replica.observedAt = now;
      const needsNoProof = isObserved
        ? quietPartitions === partitions || node.status(partition)?.state === 'quiet'
        : node.leaderOf(partition) !== null;
      if (needsNoProof) {
        replica.pending = null;
        this.recordCurrent(replica, now - silenceElections * this.electionMs);
      } else if (isObserved) this.checkActive(partition, replica);
    }
  }

  private checkActive(partition: PartitionId, replica: ReplicaState): void {
    const { pending } = replica;
    if (pending !== null) {
      if (pending.index === null || this.node.appliedIndex(partition) < pending.index) return;
      replica.pending = null;
      this.recordCurrent(replica, pending.askedAt);
    }
    const ageMs = this.clock.monotonic() - replica.currentAt;
    if (ageMs >= confirmElections * this.electionMs) void this.confirm(partition, replica);
  }

  private async confirm(partition: PartitionId, replica: ReplicaState): Promise<void> {
    const pending: ReplicaState['pending'] = { askedAt: this.clock.monotonic(), index: null };
    replica.pending = pending;
    try {
      pending.index = await this.node.readIndex(partition, staleElections * this.electionMs);
    } catch (error) {
      if (!(error instanceof NoLeaderError)) throw error;
      if (replica.pending === pending) replica.pending = null;
      return;
    }
    // A request that has waited for an election proves little, so the next one must follow at once.
    await this.node.waitApplied(partition, pending.index, checkMs);
    if (replica.pending === pending) this.checkActive(partition, replica);
  }

  private recordCurrent(replica: ReplicaState, at: number): void {
    const now = this.clock.monotonic();
    const wasStale = this.isStale(replica, now);
    replica.currentAt = Math.max(replica.currentAt, at);
    replica.isRecovering = wasStale && now - replica.currentAt > currentElections * this.electionMs;
  }
}

import { SYSTEM_PARTITION } from '@metad/contract';
import type { Clock, PartitionId } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { desiredReplicas, settledReplicas } from '@metad/state-machine';
import { catchUpTimeoutMs } from '../catch-up-timeout.js';
import type { ClusterState, PartitionDirectory } from '../state/partition-directory.js';

/** Interval between checks of a replica that is placed on this node but cannot serve reads yet. */
const pendingCheckMs = 100;
/** A new replica has caught up if it applies the leader's commit index within this time. */
const applyMsMax = 1_000;

export type LocalChangeListener = (partition: PartitionId, isLocal: boolean) => void;

/**
 * Tracks which of this node's replicas may serve reads. A replica serves reads while it leads its
 * partition, or while it is in the partition's target and has caught up once.
 *
 * A replica that the target leaves out stops serving at once, although it is deleted only later:
 * the leader may remove it from the Raft group at any time without telling it.
 */
export class LocalReplicaTracker {
  /** The partitions that this node cannot serve. The set is empty without a replication factor. */
  private readonly remote = new Set<PartitionId>();
  private readonly led = new Set<PartitionId>();
  /** The replicas that have caught up with their leader since they entered the target. */
  private readonly caughtUp = new Set<PartitionId>();
  /** The open replicas that have been outside the target, and so may have missed entries. */
  private readonly leftOut = new Set<PartitionId>();
  private readonly checking = new Set<PartitionId>();
  private readonly pending = new Set<PartitionId>();
  private readonly listeners: LocalChangeListener[] = [];
  private cancelTimer: (() => void) | null = null;
  private isStopped = false;

  constructor(
    private readonly node: RaftNode,
    private readonly directory: PartitionDirectory,
    private readonly clock: Clock,
  ) {
    directory.onChange(({ placement }) => {
      if (placement === undefined && this.remote.size === 0) return;
      for (const partition of directory.map().partitions()) this.update(partition);
    });
    node.onLeaderChange(({ partition, serving }) => {
      if (partition === SYSTEM_PARTITION) return;
      if (serving) this.led.add(partition);
      else this.led.delete(partition);
      if (directory.known) this.update(partition);
    });
  }

  isLocal(partition: PartitionId): boolean {
    return !this.remote.has(partition);
  }

  remotePartitions(): PartitionId[] {
    return [...this.remote].sort((a, b) => a - b);
  }

  onChange(listener: LocalChangeListener): void {
    this.listeners.push(listener);
  }

  stop(): void {
    this.isStopped = true;
    this.cancelTimer?.();
  }

  private update(partition: PartitionId): void {
    this.pending.delete(partition);
    const isLocal = this.evaluate(this.directory.cluster(), partition);
    if (isLocal === this.isLocal(partition)) return;
    if (isLocal) this.remote.delete(partition);
    else this.remote.add(partition);
    for (const listener of this.listeners) listener(partition, isLocal);
  }

  /** Returns whether a replica may serve reads, and schedules a check if the replica will do so. */
  private evaluate(state: ClusterState, partition: PartitionId): boolean {
    if (state.placement === undefined) return true;
    const { node, led, caughtUp, leftOut } = this;
    const { voters, learners } = desiredReplicas(state, partition);
    const isOpen = node.status(partition) !== null;
    if (!voters.includes(node.self) && !learners.includes(node.self)) {
      caughtUp.delete(partition);
      if (isOpen) leftOut.add(partition);
      return led.has(partition);
    }
    if (led.has(partition)) caughtUp.add(partition);
    const isSettled = settledReplicas(state, partition).includes(node.self);
    if (isOpen && isSettled && !leftOut.has(partition)) caughtUp.add(partition);
    if (isOpen && caughtUp.has(partition)) return true;
    this.pending.add(partition);
    if (!this.isStopped) this.cancelTimer ??= this.clock.after(pendingCheckMs, this.checkPending);
    return false;
  }

  private readonly checkPending = (): void => {
    this.cancelTimer = null;
    for (const partition of [...this.pending]) {
      this.update(partition);
      if (this.pending.has(partition) && !this.checking.has(partition)) void this.check(partition);
    }
  };

  private async check(partition: PartitionId): Promise<void> {
    const { node } = this;
    if (node.leaderOf(partition) === null) return;
    this.checking.add(partition);
    const hasCaughtUp = await node.readIndex(partition, catchUpTimeoutMs).then(
      (index) => node.waitApplied(partition, index, applyMsMax),
      () => false,
    );
    this.checking.delete(partition);
    if (!hasCaughtUp || this.isStopped || !this.pending.has(partition)) return;
    this.caughtUp.add(partition);
    this.leftOut.delete(partition);
    this.update(partition);
  }
}

/**
 * Opens and deletes the replicas of a node. A deletion takes these steps:
 *
 * 1. It stops the replica, and waits for the tasks that still use the replica's files.
 * 2. It replaces the log with a durable tombstone, which holds the term and vote.
 * 3. It removes the archive and the snapshots.
 * 4. It purges the entries from the log's files, and marks the tombstone as finished.
 *
 * Invariants:
 * - The calls for one partition run one after another, in the order in which they were made.
 * - No file is removed before the tombstone is durable. A crash therefore leaves either the whole
 *   replica or a tombstone, whose deletion the next start finishes.
 * - A replica that is opened from a tombstone is empty, and catches up before it campaigns.
 */
import {
  RunningWrites,
  asLogIndex,
  asRaftTerm,
  SerialQueue,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import type { ConfState } from '../../core/index.js';
import { JOINING_REPLICA_NO_VOTE_REASON } from '../../storage/log-port.js';
import type { RecoveredPartition, Tombstone } from '../../storage/log-port.js';
import type { RaftEngine } from '../raft-engine.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import { StartupReplay } from '../snapshot/startup-replay.js';
import { isMemberAfter } from './is-member-after.js';
import { openPartition } from './open-partition.js';
import type { InFlightProposalBudget } from './proposal-tracker.js';

export class ReplicaLifecycle {
  readonly deletionListeners: ((partition: PartitionId) => void)[] = [];
  /** The replicas that were on disk at startup and have not been deleted since. */
  private readonly recovered: Map<PartitionId, RecoveredPartition>;
  /** The result of opening each replica, which later calls for the same replica share. */
  private readonly opened = new Map<PartitionId, Promise<void>>();
  /** The queues of the partitions that have unfinished calls. */
  private readonly queues = new Map<PartitionId, SerialQueue>();
  private readonly fileRemovals = new RunningWrites<PartitionId>();
  private readonly backlogs: StartupReplay;

  constructor(
    private readonly engine: RaftEngine,
    private readonly options: RaftNodeOptions,
    private readonly limits: NodeLimits,
    private readonly admission: InFlightProposalBudget,
  ) {
    this.recovered = new Map(options.log.recovered().map((found) => [found.partition, found]));
    this.backlogs = new StartupReplay(options, limits, {
      onInstalled: (partition, index) => engine.onInstalled(partition, index),
      onFailed: (partition, error) => engine.fail(partition, error),
    });
  }

  /** Opens the replicas found in the log, and resumes interrupted deletions in the background. */
  async start(only?: readonly PartitionId[]): Promise<void> {
    for (const { partition, stage } of this.options.log.tombstones()) {
      if (stage === 'finished') continue;
      this.enqueue(partition, () => this.resumeDeletion(partition)).catch((error: unknown) => {
        if (!this.engine.stopped) this.options.retention?.onError?.(partition, error);
      });
    }
    const due = [...this.recovered.values()].filter((one) => only?.includes(one.partition) ?? true);
    this.backlogs.share(due);
    for (const { partition, snapshot } of due) {
      await this.enqueue(partition, async () => {
        if (this.recovered.has(partition)) await this.openOnce(partition, snapshot.conf, false);
      });
    }
  }

  /** Resolves when no deletion is removing snapshots or archive files any more. */
  async stop(): Promise<void> {
    this.backlogs.stop();
    await this.fileRemovals.settled(() => true);
  }

  open(id: PartitionId, bootstrap: ConfState, isNewcomer: boolean): Promise<void> {
    return this.enqueue(id, () => this.openOnce(id, bootstrap, isNewcomer));
  }

  delete(id: PartitionId, settledIndex: LogIndex): Promise<boolean> {
    return this.enqueue(id, async () => {
      this.throwIfStopped();
      if (!this.options.log.partitions().includes(id)) {
        await this.resumeDeletion(id);
        return true;
      }
      if (this.isMemberAfter(id, settledIndex)) return false;
      await this.close(id);
      await this.deleteData(id);
      return true;
    });
  }

  stored(): readonly PartitionId[] {
    const { log } = this.options;
    const unfinished = log.tombstones().filter(({ stage }) => stage === 'started');
    const ids = [...log.partitions(), ...unfinished.map(({ partition }) => partition)];
    return ids.sort((a, b) => a - b);
  }

  private enqueue<Result>(id: PartitionId, call: () => Promise<Result>): Promise<Result> {
    const queue = this.queues.get(id) ?? new SerialQueue();
    this.queues.set(id, queue);
    return queue.run(async () => {
      try {
        return await call();
      } finally {
        if (queue.length === 1) this.queues.delete(id);
      }
    });
  }

  private async openOnce(
    id: PartitionId,
    bootstrap: ConfState,
    isNewcomer: boolean,
  ): Promise<void> {
    // A failed deletion may have left only some of the old replica's files.
    if (this.tombstoneOf(id)?.stage === 'started') await this.removeFiles(id);
    const opened = this.opened.get(id) ?? this.openReplica(id, bootstrap, isNewcomer);
    this.opened.set(id, opened);
    await opened;
  }

  private async openReplica(
    id: PartitionId,
    bootstrap: ConfState,
    isNewcomer: boolean,
  ): Promise<void> {
    const { options, limits, admission } = this;
    const found = this.recovered.get(id);
    const tombstone = this.tombstoneOf(id);
    if (found === undefined) {
      const beginning = { index: asLogIndex(0), term: asRaftTerm(0), conf: bootstrap };
      options.log.create(id, beginning, isNewcomer ? JOINING_REPLICA_NO_VOTE_REASON : null);
    }
    const hardState = (found ?? tombstone)?.hardState ?? null;
    const sharedTo = found === undefined ? null : this.backlogs.sharedTo(id);
    const partition = await openPartition(id, hardState, options, limits, admission, sharedTo);
    if (tombstone?.damage === null) partition.resumableTerm = tombstone.hardState.term;
    const { applied } = partition.replica.status();
    if (applied > partition.appliedIndex) this.backlogs.begin(partition, applied);
    const damage = options.log.damageOf(id);
    if (damage !== null) this.engine.refills.begin(partition, damage);
    this.engine.add(partition);
  }

  private isMemberAfter(id: PartitionId, settledIndex: LogIndex): boolean {
    const { self, log } = this.options;
    const status = this.engine.partitions.get(id)?.replica.status() ?? null;
    const commit = status?.commit ?? this.recovered.get(id)?.hardState.commit ?? asLogIndex(0);
    // The Raft core may have accepted a configuration that is not in the stored log yet.
    const latest = status && { index: status.confInForceIndex, conf: status.confInForce };
    return isMemberAfter(self, settledIndex, { stored: log.partition(id), commit, latest });
  }

  private async close(id: PartitionId): Promise<void> {
    const partition = this.engine.partitions.get(id);
    if (partition !== undefined) await this.engine.remove(partition);
    this.throwIfStopped();
    this.opened.delete(id);
    this.recovered.delete(id);
  }

  private async resumeDeletion(id: PartitionId): Promise<void> {
    if (this.tombstoneOf(id)?.stage !== 'started') return;
    await this.removeFiles(id);
    await this.options.log.finishDeletion(id);
  }

  private async deleteData(id: PartitionId): Promise<void> {
    const removed = this.removeFiles(id);
    try {
      for (const listener of this.deletionListeners) listener(id);
    } finally {
      await removed;
    }
    await this.options.log.finishDeletion(id);
  }

  /** Writes the tombstone unless it exists, and removes the archive and the snapshots. */
  private removeFiles(id: PartitionId): Promise<void> {
    const { log, snapshots } = this.options;
    const remove = async (): Promise<void> => {
      this.throwIfStopped();
      await log.startDeletion(id);
      await snapshots.removeBefore(id, asLogIndex(Number.MAX_SAFE_INTEGER));
    };
    return this.fileRemovals.track(id, remove());
  }

  private tombstoneOf(id: PartitionId): Tombstone | undefined {
    return this.options.log.tombstones().find(({ partition }) => partition === id);
  }

  private throwIfStopped(): void {
    if (this.engine.stopped) throw new Error('the node has stopped');
  }
}

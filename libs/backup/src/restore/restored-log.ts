import { asLogIndex, asRaftTerm, type PartitionId } from '@metad/foundation';
import type { DiskIdsByNode, SnapshotMeta, StateMachine } from '@metad/raft';
import { initialPartitionReplicas } from '@metad/state-machine';
import type { LogAndSnapshotStores } from '../read/stores.js';
import { ArchiveAppender } from './archive-appender.js';
import type { LastLogEntryPosition } from './replayed-partition.js';

/** A replayed partition, to which the restore appends its own entries in a new Raft term. */
export class RestoredLog<Machine extends StateMachine = StateMachine> {
  readonly appender: ArchiveAppender;

  constructor(
    readonly partition: PartitionId,
    readonly machine: Machine,
    /** The last entry that was taken from the backup. */
    private readonly end: LastLogEntryPosition,
  ) {
    const next = { index: asLogIndex(end.index + 1), term: asRaftTerm(end.term + 1) };
    this.appender = new ArchiveAppender(partition, next);
  }

  /** The position of the next appended entry. */
  get next(): LastLogEntryPosition {
    return this.appender.next;
  }

  /** Appends and applies an entry, and returns the state machine's result. */
  append(data: Uint8Array): unknown {
    return this.machine.apply(this.appender.append(data), undefined);
  }

  /**
   * Appends the restore marker, and writes the appended entries and a snapshot that includes them.
   * Nodes that join later install this snapshot, so they never act on the state from before the
   * restore. `disks` names the nodes that may vote. The new log starts directly after the snapshot.
   */
  async finish(
    marker: Uint8Array,
    disks: DiskIdsByNode,
    to: LogAndSnapshotStores,
  ): Promise<SnapshotMeta> {
    const { next } = this;
    this.append(marker);
    await this.appender.flush(to.archive);
    return this.writeSnapshot(next, disks, to);
  }

  /** Writes the state before the appended entries, at which the history of a new partition begins. */
  async writeBase(disks: DiskIdsByNode, to: LogAndSnapshotStores): Promise<void> {
    await this.writeSnapshot(this.end, disks, to);
  }

  private async writeSnapshot(
    position: LastLogEntryPosition,
    disks: DiskIdsByNode,
    to: LogAndSnapshotStores,
  ): Promise<SnapshotMeta> {
    const { partition } = this;
    const conf = { votersOutgoing: [], learnersNext: [], autoLeave: false };
    const meta = {
      ...position,
      conf: { ...initialPartitionReplicas({ disks }, partition), ...conf },
    };
    const snapshot = this.machine.capture();
    await to.snapshots.write(partition, meta, snapshot.chunks());
    snapshot.release();
    return meta;
  }
}

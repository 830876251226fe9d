import type { LogIndex, NodeName, PartitionId } from '@metad/foundation';
import { DecodeError } from '../../codec/index.js';
import type { Message, MessageOf, SnapshotMeta } from '../../core/index.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import type { Partition } from '../partition/partition.js';
import type { StateSnapshot } from '../state-machine-port.js';
import { SnapshotReceiver } from './snapshot-receiver.js';
import { SnapshotSender } from './snapshot-sender.js';
import { SnapshotWriter } from './snapshot-writer.js';

/** Callbacks that the snapshot manager uses to report to the Raft node. */
interface SnapshotHost {
  partition(id: PartitionId): Partition | null;
  /** Called when the state machine has restored the snapshot at `index`. */
  onInstalled(partition: Partition, index: LogIndex): void;
  onFailed(partition: Partition, error: unknown): void;
  onTransferred(partition: Partition, peer: NodeName, delivered: boolean): void;
  /**
   * Called when a snapshot has been received in full, to pass the `installSnapshot` message to the
   * partition's Raft core.
   */
  onMessage(partition: Partition, message: Message): void;
  onMalformed(): void;
}

/** Takes, sends, receives and installs the snapshots of one node. */
export class SnapshotManager {
  private readonly writer: SnapshotWriter;
  private readonly sender: SnapshotSender;
  private readonly receiver: SnapshotReceiver;

  constructor(
    private readonly options: RaftNodeOptions,
    limits: NodeLimits,
    private readonly host: SnapshotHost,
  ) {
    this.writer = new SnapshotWriter(options, limits);
    this.sender = new SnapshotSender(options, limits, (partition, peer, delivered) =>
      host.onTransferred(partition, peer, delivered),
    );
    this.receiver = new SnapshotReceiver(options.snapshots, {
      self: options.self,
      wants: (id, snapshot) => {
        const partition = host.partition(id);
        if (partition === null || !partition.isLive) return false;
        // Reject the offered snapshot while the partition is still installing another snapshot.
        if (partition.state === 'installing') return false;
        if (options.log.diskSpace() === 'exhausted' && partition.machine.isUrgent !== true) {
          return false;
        }
        return partition.appliedIndex < snapshot.meta.index;
      },
      onReceived: (id, message) => {
        const partition = host.partition(id);
        if (partition !== null) host.onMessage(partition, message);
      },
    });
  }

  get taken(): number {
    return this.writer.taken;
  }

  get failures(): number {
    return this.writer.failures;
  }

  maybeTake(partition: Partition): void {
    this.writer.maybeTake(partition);
  }

  /** Takes a snapshot at the applied index, and resolves when the snapshot is durable. */
  take(partition: Partition): Promise<void> {
    return this.writer.takeNow(partition);
  }

  /** Resolves when the snapshots of the partition that are queued now are written or have failed. */
  written(partition: Partition): Promise<void> {
    return this.writer.written(partition);
  }

  /** Waits for the snapshots that a stopped replica is writing, and abandons an incoming one. */
  async release(partition: Partition): Promise<void> {
    await this.writer.written(partition);
    await this.receiver.abandon(partition.id);
  }

  /** Writes and releases a snapshot of a state machine other than the replica's own. */
  store(partition: PartitionId, meta: SnapshotMeta, image: StateSnapshot): Promise<void> {
    return this.writer.store(partition, meta, image);
  }

  send(partition: Partition, message: MessageOf<'installSnapshot'>): void {
    this.sender.send(partition, message);
  }

  onFrame(from: NodeName, frame: Uint8Array, respond: (reply: Uint8Array) => void): void {
    try {
      this.receiver.onFrame(from, frame, respond);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.host.onMalformed();
    }
  }

  /**
   * Loads a received snapshot into the partition's state machine. The snapshot must already be
   * recorded in the write-ahead log.
   */
  install(partition: Partition, meta: SnapshotMeta): void {
    const { snapshots } = this.options;
    const restored = partition.machine.restore(meta, snapshots.read(partition.id, meta.index));
    partition.snapshotIndex = meta.index;
    partition
      .trackTask(restored)
      .then(() => this.host.onInstalled(partition, meta.index))
      .catch((error: unknown) => this.host.onFailed(partition, error));
  }
}

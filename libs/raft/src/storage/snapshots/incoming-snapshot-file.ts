import type { PartitionId } from '@metad/foundation';
import type { IncomingSnapshot, StoredSnapshot } from '../snapshot-port.js';
import type { FileSnapshotStore } from './file-snapshot-store.js';
import { SnapshotCorruption } from '../snapshot-port.js';
import type { SnapshotWriter } from './snapshot-writer.js';

/** Receives a snapshot chunk by chunk, in order. Received chunks survive a restart of this node. */
export class IncomingSnapshotFile implements IncomingSnapshot {
  constructor(
    private readonly store: FileSnapshotStore,
    private readonly writer: SnapshotWriter,
    private readonly partition: PartitionId,
    private readonly expected: StoredSnapshot,
  ) {}

  get held(): number {
    return this.writer.chunks;
  }

  /**
   * Stores the next snapshot chunk. Ignores a duplicate and rejects a chunk that is out of order.
   */
  async put(chunk: number, bytes: Uint8Array): Promise<void> {
    if (chunk < this.held) return;
    if (chunk > this.held || chunk >= this.expected.chunks) {
      throw new RangeError(`received snapshot chunk ${chunk}, but expected chunk ${this.held}`);
    }
    await this.writer.add(bytes);
  }

  async finish(): Promise<StoredSnapshot> {
    const { expected } = this;
    const arrived = this.writer.summary(expected.meta);
    const same =
      arrived.bytes === expected.bytes &&
      arrived.chunks === expected.chunks &&
      arrived.checksum === expected.checksum;
    if (!same) {
      this.writer.abandon(false);
      throw new SnapshotCorruption(
        `the snapshot of partition ${this.partition} at index ${expected.meta.index} did not arrive ` +
          `intact: received ${arrived.chunks} of ${expected.chunks} chunks and ${arrived.bytes} of ` +
          `${expected.bytes} bytes`,
      );
    }
    return this.store.publish(this.writer, this.partition, expected.meta);
  }

  async abandon(keep = false): Promise<void> {
    this.writer.abandon(keep);
  }
}

import { parseLogPosition } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';

/**
 * Decides which values to use while a snapshot and the changes from an earlier position arrive side by
 * side, so that no key moves back. A key follows its changes from the first one that is used.
 */
export class SnapshotMerger {
  private readonly changedKeys = new Set<string>();
  /** The index at which the snapshot has captured each partition, as far as it is known. */
  private readonly captured = new Map<PartitionId, number>();
  private lastPosition = '';

  /** Records the position of a message of the snapshot. */
  noteSnapshot(position: string): void {
    if (position === this.lastPosition) return;
    this.lastPosition = position;
    for (const [partition, index] of parseLogPosition(position).indexes)
      this.captured.set(partition, index);
  }

  usesSnapshotValue(key: string): boolean {
    return !this.changedKeys.has(key);
  }

  /** Returns false for a change that the snapshot already contains. */
  usesChange(key: string, position: string): boolean {
    if (this.changedKeys.has(key)) return true;
    for (const [partition, index] of parseLogPosition(position).indexes)
      if (index <= (this.captured.get(partition) ?? 0)) return false;
    this.changedKeys.add(key);
    return true;
  }
}

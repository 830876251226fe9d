import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';

/**
 * The position of a cache's snapshot and of the changes that it has applied since. The watch's own position
 * also passes idle entries, which another reader of the log notices only after some seconds.
 */
export class AppliedPosition {
  private incarnation = '';
  private indexes = new Map<number, number>();

  recordSnapshot(position: string): void {
    const { incarnation, indexes } = parseLogPosition(position);
    this.incarnation = incarnation;
    this.indexes = new Map(indexes);
  }

  /** This runs for every change, and the watch has already checked the position. */
  recordChange(position: string): void {
    const indexAt = position.lastIndexOf('.');
    const partition = Number(position.slice(position.lastIndexOf('.', indexAt - 1) + 1, indexAt));
    this.indexes.set(partition, Number(position.slice(indexAt + 1)));
  }

  format(): string {
    return formatMultiPartitionPosition(this.incarnation, this.indexes);
  }
}

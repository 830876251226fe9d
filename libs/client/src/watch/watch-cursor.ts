import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';

/** A log entry whose events have been only partly received. */
interface OpenEntry {
  readonly index: number;
  /** Number of this log entry's events that the watch has delivered to the consumer. */
  delivered: number;
  /** Number of this log entry's events that have arrived since the watch was last opened. */
  received: number;
}

export type EventSequenceStatus = 'new' | 'repeated' | 'gap';

/**
 * Tracks the log position that a watch has reached in each partition, and detects duplicate and
 * lost events. Each change message has a `previous` field with the position of the preceding event
 * that matched the watch's filter. If `previous` is later than the tracked position, an event was
 * lost.
 */
export class WatchCursor {
  private incarnation = '';
  private readonly complete = new Map<number, number>();
  private readonly open = new Map<number, OpenEntry>();

  get isEmpty(): boolean {
    return this.complete.size === 0;
  }

  /** Returns the position from which to resume the watch, or an empty string if there is none. */
  position(): string {
    return formatMultiPartitionPosition(this.incarnation, this.complete);
  }

  /** Appends the cursor's other partitions to the position of a log entry, so that a watch can resume from it. */
  extend(entryPosition: string): string {
    const own = Number(entryPosition.split('.')[2]);
    let position = entryPosition;
    for (const [partition, index] of this.complete)
      if (partition !== own) position += `,${partition}.${index}`;
    return position;
  }

  /**
   * Records that the watch has received all events up to `position`. The position comes from the
   * reply that opens the watch, from the end of a snapshot, or from a progress message.
   */
  reach(position: string): void {
    const { incarnation, indexes } = parseLogPosition(position);
    this.incarnation = incarnation;
    for (const [partition, index] of indexes) {
      if (index > (this.complete.get(partition) ?? -1)) this.complete.set(partition, index);
      const open = this.open.get(partition);
      if (open !== undefined && open.index <= index) this.open.delete(partition);
    }
  }

  /**
   * Tracks the log position of a received change event. Returns whether the event is new, is a
   * duplicate, or shows that an earlier event was lost.
   */
  accept(position: string, previous: string, more: boolean, ordinal?: number): EventSequenceStatus {
    // This code runs for every event, so it parses the server's position string without validation,
    // for speed. Positions that users supply are validated elsewhere.
    const indexAt = position.lastIndexOf('.');
    const partitionAt = position.lastIndexOf('.', indexAt - 1);
    const partition = Number(position.slice(partitionAt + 1, indexAt));
    const index = Number(position.slice(indexAt + 1));
    const before = Number(previous.slice(previous.lastIndexOf('.') + 1));
    if (!(index > 0) || !(before >= 0)) return 'gap'; // The position is malformed.
    if (this.incarnation === '') this.incarnation = position.slice(3, partitionAt);
    const known = this.complete.get(partition);
    if (known !== undefined && index <= known) return 'repeated';
    if (before === index) {
      // This event is not the first of its log entry, so all earlier events of that entry must have
      // arrived.
      const entry = this.open.get(partition);
      if (entry?.index !== index || entry.received !== ordinal) return 'gap';
    } else if (known !== undefined && before > known) return 'gap';
    return this.take(partition, index, more);
  }

  /**
   * Tracks a run of whole log entries. Returns how many of its first changes were delivered before the
   * watch was reopened, or null if an earlier event was lost.
   */
  acceptRun(position: string, previous: string): number | null {
    const indexAt = position.lastIndexOf('.');
    const partition = Number(position.slice(position.lastIndexOf('.', indexAt - 1) + 1, indexAt));
    const index = Number(position.slice(indexAt + 1));
    const before = Number(previous.slice(previous.lastIndexOf('.') + 1));
    const known = this.complete.get(partition) ?? before;
    if (index <= known) return Infinity;
    // The comparisons also fail for a malformed position.
    if (!(before <= known && known < index)) return null;
    const delivered = this.open.get(partition)?.delivered ?? 0;
    this.open.delete(partition);
    this.complete.set(partition, index);
    return delivered;
  }

  /**
   * Resets the count of received events for each partly received log entry. When a watch is
   * reopened, the server resends such an entry from its first event.
   */
  reopened(): void {
    for (const entry of this.open.values()) entry.received = 0;
  }

  forget(): void {
    this.incarnation = '';
    this.complete.clear();
    this.open.clear();
  }

  private take(partition: number, index: number, more: boolean): EventSequenceStatus {
    const known = this.open.get(partition);
    const entry = known?.index === index ? known : { index, delivered: 0, received: 0 };
    entry.received += 1;
    const isNew = entry.received > entry.delivered;
    if (isNew) entry.delivered = entry.received;
    if (more) this.open.set(partition, entry);
    else {
      this.open.delete(partition);
      this.complete.set(partition, index);
    }
    return isNew ? 'new' : 'repeated';
  }
}

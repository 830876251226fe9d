import { invariant } from '@metad/foundation';
import type { LogIndex } from '@metad/foundation';

/**
 * An empty array that all `Inflights` instances share until they need to track more than one batch.
 * This saves an allocation per instance.
 */
const NOTHING: number[] = [];

/**
 * Tracks batches of log entries that are in flight, such as the unacknowledged appends to one
 * follower, and limits their number and total size. Usually only one batch is in flight, so the
 * oldest batch is stored in plain fields instead of an array.
 */
export class Inflights {
  count = 0;
  bytes = 0;
  private oldestLast = 0;
  private oldestBytes = 0;
  /**
   * All in-flight batches except the oldest, as a flat array of pairs: the batch's last log index,
   * then its size in bytes. The elements before offset `head` have already been removed.
   */
  private younger = NOTHING;
  private head = 0;

  constructor(
    private readonly runsMax: number,
    private readonly bytesMax: number,
  ) {}

  isFull(): boolean {
    return this.count >= this.runsMax || this.bytes >= this.bytesMax;
  }

  /** Adds a batch to the window. `lastIndex` is the index of the batch's last entry. */
  add(lastIndex: LogIndex, bytes: number): void {
    invariant(!this.isFull(), 'nothing is sent beyond the window');
    if (this.count === 0) {
      this.oldestLast = lastIndex;
      this.oldestBytes = bytes;
    } else {
      this.addYounger(lastIndex, bytes);
    }
    this.count += 1;
    this.bytes += bytes;
  }

  /** Frees every batch whose entries are all at or below `index`. */
  freeTo(index: LogIndex): void {
    while (this.count > 0 && this.oldestLast <= index) this.freeFirst();
  }

  /**
   * Stops tracking the oldest in-flight batch. The leader calls this when the in-flight limit is
   * reached, so that a lost response cannot block replication forever.
   */
  freeFirst(): void {
    if (this.count === 0) return;
    this.bytes -= this.oldestBytes;
    this.count -= 1;
    if (this.count > 0) this.takeOldest();
  }

  clear(): void {
    this.count = 0;
    this.bytes = 0;
    this.head = 0;
  }

  private addYounger(lastIndex: number, bytes: number): void {
    if (this.younger === NOTHING) this.younger = [];
    const at = this.head + (this.count - 1) * 2;
    this.younger[at] = lastIndex;
    this.younger[at + 1] = bytes;
  }

  private takeOldest(): void {
    this.oldestLast = this.younger[this.head] as number;
    this.oldestBytes = this.younger[this.head + 1] as number;
    this.head = this.count === 1 ? 0 : this.head + 2;
    if (this.head > 128) {
      this.younger.splice(0, this.head);
      this.head = 0;
    }
  }
}

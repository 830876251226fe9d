import type { PartitionLog } from './partition-log.js';

const INITIAL_ROWS = 64;
/** Column offsets in a row of the ring buffer. Each row describes one append. */
const LAST = 0;
const COUNT = 1;
const BYTES = 2;
/** Column for the partition's truncation count at the time of the append. */
const EPOCH = 3;
/** Column for the append's batch number. Entries can be evicted once their batch is written. */
const BATCH = 4;
const COLUMNS = 5;

/**
 * Limits the total size of all partitions' in-memory entries to `bytesMax`, by evicting the oldest
 * appends first. Entries that are not yet written are never evicted, so the limit can be exceeded
 * by the writes in flight, which the Raft driver bounds.
 *
 * Appends are tracked as rows of numbers in a ring buffer, because with many partitions there are
 * about as many appends as entries. A row has everything that eviction needs, so eviction does not
 * read the entries, which have left the CPU cache by then.
 */
export class EntryCacheBudget {
  private logs = new Array<PartitionLog | undefined>(INITIAL_ROWS).fill(undefined);
  private rows = new Float64Array(INITIAL_ROWS * COLUMNS);
  /** Position of the oldest row in the ring buffer. `size` is the number of rows. */
  private head = 0;
  private size = 0;
  bytes = 0;

  constructor(private readonly bytesMax: number) {}

  /** Accounts for an append of `count` entries, which use `bytes` and belong to `batch`. */
  admit(log: PartitionLog, count: number, bytes: number, batch: number): void {
    this.bytes += bytes;
    this.enqueue(log, count, bytes, batch);
  }

  /** Queues the entries that survived a truncation for eviction, as if they were just appended. */
  readmit(log: PartitionLog, count: number, bytes: number, batch: number): void {
    if (count > 0) this.enqueue(log, count, bytes, batch);
  }

  private enqueue(log: PartitionLog, count: number, bytes: number, batch: number): void {
    if (this.size === this.logs.length) this.grow();
    const at = (this.head + this.size) % this.logs.length;
    const { rows } = this;
    const row = at * COLUMNS;
    this.logs[at] = log;
    rows[row + LAST] = log.lastIndex();
    rows[row + COUNT] = count;
    rows[row + BYTES] = bytes;
    rows[row + EPOCH] = log.truncations;
    rows[row + BATCH] = batch;
    this.size += 1;
  }

  /**
   * Evicts the oldest entries until the limit is met, but none from a batch after `writtenBatch`.
   */
  evict(writtenBatch: number): void {
    const { logs, rows } = this;
    while (this.bytes > this.bytesMax && this.size > 0) {
      const row = this.head * COLUMNS;
      if ((rows[row + BATCH] as number) > writtenBatch) break;
      const log = logs[this.head] as PartitionLog;
      // Skip rows queued before a truncation. Their indexes may now hold newer entries, and both
      // those and the surviving entries have rows of their own.
      if (rows[row + EPOCH] === log.truncations) {
        const count = rows[row + COUNT] as number;
        log.evict(rows[row + LAST] as number, count, rows[row + BYTES] as number);
      }
      logs[this.head] = undefined;
      this.head = (this.head + 1) % logs.length;
      this.size -= 1;
    }
  }

  private grow(): void {
    const { logs, rows, head } = this;
    this.logs = [...logs.slice(head), ...logs.slice(0, head)];
    this.logs.length = logs.length * 2;
    this.logs.fill(undefined, logs.length);
    this.rows = new Float64Array(rows.length * 2);
    this.rows.set(rows.subarray(head * COLUMNS));
    this.rows.set(rows.subarray(0, head * COLUMNS), rows.length - head * COLUMNS);
    this.head = 0;
  }
}

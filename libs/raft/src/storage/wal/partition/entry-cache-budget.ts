import type { PartitionLog } from './partition-log.js';

const INITIAL_ROWS = 64;
/**
 * Offsets of the fields within one row of the ring buffer. Each row describes the entries added by
 * one log append.
 */
const LAST = 0;
const COUNT = 1;
const BYTES = 2;
/**
 * Offset of the field that holds how often the partition's log had been truncated when the entries
 * were appended.
 */
const EPOCH = 3;
/**
 * Offset of the field that holds the number of the write batch that contains the entries. The
 * entries may be evicted from memory only after that batch is written to disk.
 */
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

  /**
   * Adds `count` newly appended entries, which use `bytes` of memory, to the cache size and to the
   * eviction queue. `batch` is the number of the disk write that contains them.
   */
  admit(log: PartitionLog, count: number, bytes: number, batch: number): void {
    this.bytes += bytes;
    this.enqueue(log, count, bytes, batch);
  }

  /**
   * After a log truncation, puts the partition's remaining cached entries at the end of the
   * eviction queue, as if they had just been appended.
   */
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
   * Evicts the oldest entries from memory until the cache is within its size limit. Entries that
   * are not on disk yet (their batch number is above `writtenBatch`) are never evicted.
   */
  evict(writtenBatch: number): void {
    const { logs, rows } = this;
    while (this.bytes > this.bytesMax && this.size > 0) {
      const row = this.head * COLUMNS;
      if ((rows[row + BATCH] as number) > writtenBatch) break;
      const log = logs[this.head] as PartitionLog;
      // Skip this eviction if the log was truncated after it was queued, because its indexes may
      // now refer to different entries. The entries that remained after the truncation were queued
      // again separately.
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

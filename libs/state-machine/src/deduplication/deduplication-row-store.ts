import {
  invariant,
  type CumulativeLeaderTimeMs,
  type LogIndex,
  type LogTime,
} from '@metad/foundation';
import type { ErrorCode } from '@metad/contract';
import type { CommandOutcome } from '../outcome.js';
import { uuidV7Timestamp } from './command-id.js';
import { ANY_NAMESPACE_NUMBER } from './evicted-command-ids.js';
import { PagedRowQueue, ROWS_PER_PAGE } from '../off-heap/paged-row-queue.js';
import type { OffHeapChunk, SnapshotPinnedMemoryChunks } from '../off-heap/chunks.js';

/**
 * Size in bytes of the row that stores one command in the deduplication table, both in memory and
 * in snapshots. A row holds the command id, content hash, log index, log time, record version,
 * fencing token, insertion time, flags and namespace number. All fields are little endian.
 */
export const DEDUPLICATION_ROW_BYTES = 16 + 8 + 40 + 4;
const HASH = 16;
const INDEX = 24;
const TIME = 32;
const VERSION = 40;
const FENCE = 48;
const AGE = 56;
const FLAGS = 64;
const NAMESPACE = 66;
/**
 * Number of bytes reserved per row in the header of a memory page. They hold the location of the
 * JSON text with that row's complete command result.
 */
const HEAD_BYTES = 4;
/** Maximum number of deduplication rows in one chunk of snapshot data. */
const CHUNK_ROWS = 4_096;

const ACCEPTED = 1;
const CHANGED = 2;
const REASON_SHIFT = 2;
const REASONS_MAX = 1 << 14;
const NO_FENCE = -1;

/** An applied command in the deduplication table: its id, a hash of its content, and its result. */
export interface DeduplicationEntry {
  readonly commandId: string;
  /**
   * Upper 32 bits of the hash of the command's namespace, name, data and preconditions. A retry
   * must have the same hash.
   */
  readonly high: number;
  readonly low: number;
  /**
   * Estimated memory use of the command's result, in bytes, or 0 if the result's events and record
   * have been discarded.
   */
  readonly bytes: number;
  readonly outcome: CommandOutcome;
  /** True if `high` and `low` were computed by release 0.1, which hashed differently. */
  readonly hasFirstReleaseHash?: true;
}

/**
 * Error code and rule id of a rejected command. The deduplication table keeps them after it has
 * discarded the message and details.
 */
export type RejectionReason = readonly [code: ErrorCode, rule: string];

/**
 * Stores one fixed-size binary row for each command in the deduplication table, in the same format
 * as snapshots. Rows are packed into pages, so that hundreds of commands add only a few objects for
 * the garbage collector to track.
 */
export class DeduplicationRowStore {
  /**
   * The distinct rejection reasons (error code and rule id) of the stored commands. The list stays
   * small, because the number of validation rules is limited.
   */
  reasons: RejectionReason[] = [];
  private readonly pages = new PagedRowQueue(HEAD_BYTES + DEDUPLICATION_ROW_BYTES);

  /**
   * Each node picks its own random hash `seed`, so that clients cannot choose command ids that
   * collide. The seed affects the speed of lookups but never their results.
   */
  constructor(private readonly seed: number) {}

  /** Frees the memory pages that hold only rows before row number `row`. */
  dropBefore(row: number): void {
    this.pages.dropBefore(row);
  }

  /**
   * Stores a command's id and a summary of its result in row number `row`. The summary omits the
   * events, the record and the error message. Rows must be written consecutively. `age` is the
   * current time on the partition's monotonic clock.
   */
  put(
    row: number,
    id: Uint32Array,
    { high, low, outcome }: DeduplicationEntry,
    age: CumulativeLeaderTimeMs,
    namespace: number,
  ): void {
    this.pages.extendTo(row);
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row);
    for (let word = 0; word < 4; word += 1) view.setUint32(at + word * 4, id[word] as number, true);
    view.setInt32(at + HASH, high, true);
    view.setInt32(at + HASH + 4, low, true);
    view.setFloat64(at + INDEX, outcome.index, true);
    view.setFloat64(at + TIME, outcome.time, true);
    view.setFloat64(at + VERSION, outcome.accepted ? outcome.version : 0, true);
    view.setFloat64(at + FENCE, (outcome.accepted ? outcome.fence : null) ?? NO_FENCE, true);
    view.setFloat64(at + AGE, age, true);
    view.setUint16(at + FLAGS, this.flagsOf(outcome), true);
    view.setUint16(at + NAMESPACE, namespace, true);
  }

  /**
   * Returns true if the row stores the command with this id and namespace number. A null
   * `namespace` matches any namespace.
   */
  holds(row: number, id: Uint32Array, namespace: number | null): boolean {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row);
    // Compare the last 32 bits of the command id first, because consecutively generated ids differ
    // in those bits.
    return (
      view.getUint32(at + 12, true) === id[3] &&
      view.getUint32(at, true) === id[0] &&
      view.getUint32(at + 4, true) === id[1] &&
      view.getUint32(at + 8, true) === id[2] &&
      (namespace === null ||
        view.getUint16(at + NAMESPACE, true) === namespace ||
        view.getUint16(at + NAMESPACE, true) === ANY_NAMESPACE_NUMBER)
    );
  }

  /** Returns the hash of the command id stored in a row. */
  hashOf(row: number): number {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row);
    for (let word = 0; word < 4; word += 1) idWords[word] = view.getUint32(at + word * 4, true);
    return this.hashOfId(idWords);
  }

  hashOfId(id: Uint32Array): number {
    let hash = this.seed;
    for (let word = 0; word < 4; word += 1) {
      hash = Math.imul(hash ^ (id[word] as number), 0x85ebca6b);
      hash ^= hash >>> 15;
    }
    hash = Math.imul(hash, 0xc2b2ae35);
    return hash ^ (hash >>> 16);
  }

  /**
   * Returns the location of the JSON text that holds the complete result of the command in `row`.
   * The location becomes invalid when that text is discarded.
   */
  textOf(row: number): number {
    return this.pages.pageOf(row).words[row & (ROWS_PER_PAGE - 1)] as number;
  }

  setText(row: number, place: number): void {
    this.pages.pageOf(row).words[row & (ROWS_PER_PAGE - 1)] = place;
  }

  ageOf(row: number): CumulativeLeaderTimeMs {
    return this.pages
      .pageOf(row)
      .view.getFloat64(offsetOf(row) + AGE, true) as CumulativeLeaderTimeMs;
  }

  namespaceOf(row: number): number {
    return this.pages.pageOf(row).view.getUint16(offsetOf(row) + NAMESPACE, true);
  }

  /** Returns the timestamp in a row's command id, or null if the id is not a UUIDv7. */
  idTimestampOf(row: number): number | null {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row);
    return uuidV7Timestamp(view.getUint32(at, true), view.getUint32(at + 4, true));
  }

  /** Returns the hash of the content of a row's command. */
  contentOf(row: number): Pick<DeduplicationEntry, 'high' | 'low'> {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row) + HASH;
    return { high: view.getInt32(at, true), low: view.getInt32(at + 4, true) };
  }

  /**
   * Returns the summary of a command's result that `row` stores. The summary omits the events and
   * the record.
   */
  outcomeOf(row: number): CommandOutcome {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row);
    const index = view.getFloat64(at + INDEX, true) as LogIndex;
    const time = view.getFloat64(at + TIME, true) as LogTime;
    const flags = view.getUint16(at + FLAGS, true);
    if ((flags & ACCEPTED) === 0) {
      const [code, rule] = this.reasons[flags >> REASON_SHIFT] as RejectionReason;
      const message =
        'the command was rejected on its first attempt; the details are no longer kept';
      return { accepted: false, index, time, rejection: { code, rule, message }, record: null };
    }
    const fence = view.getFloat64(at + FENCE, true);
    return {
      accepted: true,
      changed: (flags & CHANGED) !== 0,
      version: view.getFloat64(at + VERSION, true),
      fence: fence === NO_FENCE ? null : fence,
      index,
      time,
      events: [],
      record: null,
    };
  }

  /**
   * Pins the memory pages that hold `count` rows, starting at row number `row`. Pinned pages are
   * not reused, so a snapshot can copy the rows later.
   */
  hold(row: number, count: number): SnapshotPinnedMemoryChunks {
    return this.pages.hold(row, count);
  }

  /** Restores row number `row` from snapshot data, by copying it from offset `at` of `bytes`. */
  putBytes(row: number, bytes: Buffer, at: number): void {
    this.pages.extendTo(row);
    bytes.copy(this.pages.pageOf(row).bytes, offsetOf(row), at, at + DEDUPLICATION_ROW_BYTES);
  }

  private flagsOf(outcome: CommandOutcome): number {
    if (outcome.accepted) return ACCEPTED | (outcome.changed ? CHANGED : 0);
    const { code, rule } = outcome.rejection;
    const { reasons } = this;
    let at = reasons.findIndex((known) => known[0] === code && known[1] === rule);
    if (at < 0) at = reasons.push([code, rule]) - 1;
    invariant(at < REASONS_MAX, 'there must be at most 16384 distinct rule ids');
    return at << REASON_SHIFT;
  }
}

/** Scratch buffer for the command id of one row. */
const idWords = new Uint32Array(4);

const offsetOf = (row: number): number =>
  ROWS_PER_PAGE * HEAD_BYTES + (row & (ROWS_PER_PAGE - 1)) * DEDUPLICATION_ROW_BYTES;

/**
 * Yields copies of `count` consecutive deduplication rows for a snapshot, starting at row number
 * `first`. `chunks` are the memory pages that hold those rows.
 */
export function* copyDeduplicationRows(
  { chunks }: SnapshotPinnedMemoryChunks,
  first: number,
  count: number,
): Generator<Buffer> {
  const begin = first & (ROWS_PER_PAGE - 1);
  const end = begin + count;
  for (let from = begin; from < end; from += CHUNK_ROWS) {
    const to = Math.min(from + CHUNK_ROWS, end);
    const chunk = Buffer.allocUnsafeSlow((to - from) * DEDUPLICATION_ROW_BYTES);
    for (let row = from; row < to;) {
      const rows = Math.min(ROWS_PER_PAGE - (row & (ROWS_PER_PAGE - 1)), to - row);
      const { bytes } = chunks[Math.floor(row / ROWS_PER_PAGE)] as OffHeapChunk;
      const at = offsetOf(row);
      bytes.copy(
        chunk,
        (row - from) * DEDUPLICATION_ROW_BYTES,
        at,
        at + rows * DEDUPLICATION_ROW_BYTES,
      );
      row += rows;
    }
    yield chunk;
  }
}

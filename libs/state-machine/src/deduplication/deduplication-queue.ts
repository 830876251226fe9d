import { invariant, type CumulativeLeaderTimeMs } from '@metad/foundation';
import { NO_ROW, RowIndex } from '../off-heap/row-index.js';
import { ROW_NUMBER_WRAP_MASK } from '../off-heap/paged-row-queue.js';
import { TextQueue } from '../off-heap/text-queue.js';
import { parseCommandId, parsedCommandIdBuffer } from './command-id.js';
import {
  DeduplicationRowStore,
  copyDeduplicationRows,
  DEDUPLICATION_ROW_BYTES,
  type RejectionReason,
  type DeduplicationEntry,
} from './deduplication-row-store.js';
import { encodeCommandOutcome, decodeCommandOutcome } from './outcome-text.js';
import {
  ANY_NAMESPACE_NUMBER,
  OVERFLOW_NAMESPACE_NUMBER,
  type EvictedCommandIds,
} from './evicted-command-ids.js';

/** Point-in-time view of a deduplication queue. The view stays valid until it is released. */
export interface DeduplicationQueueSnapshot {
  readonly count: number;
  /**
   * Number of commands whose complete result, including events and record, is still stored. These
   * are the newest commands in the queue.
   */
  readonly full: number;
  readonly reasons: readonly RejectionReason[];
  /** Yields the fixed-size row of each command, oldest first. */
  rows(): Generator<Buffer>;
  /**
   * Yields one text line for each stored command result, oldest first. A line consists of the
   * letter `O`, the result's estimated size, a space and the result as JSON.
   */
  outcomes(): Generator<Buffer>;
  release(): void;
}

/**
 * FIFO queue of applied commands and their results (outcomes), indexed by command id. Newer
 * commands keep a full outcome. Older commands keep only a brief outcome, which omits the events,
 * the record and the error message.
 *
 *     oldest … first ──── brief outcomes ──── brief ──── full outcomes ──── next
 *
 * A brief outcome takes a 72-byte row and at least 12 bytes in the index. A full outcome also takes
 * a line of JSON. All of this data is stored in reusable buffers outside the JavaScript heap.
 */
export class DeduplicationQueue {
  private readonly rows: DeduplicationRowStore;
  private readonly index = new RowIndex();
  private readonly texts = new TextQueue();
  // Each command gets a sequence number when it is added. The low bits of that number
  // (`ROW_NUMBER_WRAP_MASK`) select the row that stores the command.
  private first = 0;
  private brief = 0;
  private next = 0;
  /**
   * Estimated total size in bytes of the complete command results in this queue. Results whose
   * events and record have been discarded are not counted.
   */
  bytes = 0;

  constructor(hashSeed: number) {
    this.rows = new DeduplicationRowStore(hashSeed);
  }

  get size(): number {
    return this.next - this.first;
  }

  /**
   * Number of commands whose complete result, including events and record, is still stored. These
   * are the newest commands in the queue.
   */
  get full(): number {
    return this.next - this.brief;
  }

  /**
   * Looks up an applied command by its id. `namespace` is the number assigned to the command's
   * namespace, or null to match any namespace. If that number is the one shared by several
   * namespaces, the result omits the events and the record, so that no namespace can read another's
   * data.
   */
  find(commandId: string, namespace: number | null): DeduplicationEntry | null {
    const { rows, index } = this;
    parseCommandId(commandId);
    let link = index.first(rows.hashOfId(parsedCommandIdBuffer));
    while (link !== NO_ROW && !rows.holds(link - 1, parsedCommandIdBuffer, namespace))
      link = index.after(link);
    if (link === NO_ROW) return null;
    const row = link - 1;
    const number = this.first + ((row - this.first) & ROW_NUMBER_WRAP_MASK);
    const known = { commandId, ...rows.contentOf(row) };
    const brief = rows.outcomeOf(row);
    if (rows.namespaceOf(row) === ANY_NAMESPACE_NUMBER) {
      return { ...known, bytes: 0, outcome: { ...brief, brief: true }, hasFirstReleaseHash: true };
    }
    if (number < this.brief || namespace === OVERFLOW_NAMESPACE_NUMBER) {
      return { ...known, bytes: 0, outcome: { ...brief, brief: true } };
    }
    const line = this.texts.lineAt(rows.textOf(row));
    const space = line.indexOf(' ');
    const outcome = decodeCommandOutcome(line.slice(space + 1), brief);
    return { ...known, bytes: Number(line.slice(1, space)), outcome };
  }

  /**
   * Appends an applied command. `age` is the current time on the partition's monotonic clock, and
   * determines when the command expires.
   */
  add(command: DeduplicationEntry, namespace: number, age: CumulativeLeaderTimeMs): void {
    const row = this.addRow(command, namespace, age);
    this.bytes += command.bytes;
    this.rows.setText(
      row,
      this.texts.push(`O${command.bytes} ${encodeCommandOutcome(command.outcome)}\n`),
    );
  }

  /** Appends an applied command with a brief outcome. The outcomes before it become brief too. */
  addBrief(command: DeduplicationEntry, namespace: number, age: CumulativeLeaderTimeMs): void {
    while (this.full > 0) this.shorten();
    this.addRow(command, namespace, age);
    this.brief = this.next;
  }

  /**
   * Returns true if the oldest command was added at or before the time `age` on the partition's
   * monotonic clock.
   */
  hasCommandOlderThan(age: number): boolean {
    return this.first < this.next && this.rows.ageOf(this.first & ROW_NUMBER_WRAP_MASK) <= age;
  }

  /** Returns true if the queue has a command that was applied before the log time `time`. */
  hasCommandAppliedBefore(time: number): boolean {
    return this.size > 0 && this.rows.outcomeOf(this.first & ROW_NUMBER_WRAP_MASK).time < time;
  }

  /**
   * Evicts the oldest command. If its id is a UUIDv7, the id's timestamp is recorded in the set of
   * evicted ids (`forgotten`), so that a late retry of the command can be detected.
   */
  drop(forgotten: EvictedCommandIds): void {
    if (this.brief === this.first) this.shorten();
    const row = this.first & ROW_NUMBER_WRAP_MASK;
    this.index.remove(row);
    const madeAt = this.rows.idTimestampOf(row);
    const namespace = this.rows.namespaceOf(row);
    if (madeAt !== null && namespace !== ANY_NAMESPACE_NUMBER) forgotten.add(namespace, madeAt);
    else if (madeAt !== null) forgotten.addWithoutNamespace(madeAt, this.rows.outcomeOf(row).time);
    this.first += 1;
    this.rows.dropBefore(this.first & ROW_NUMBER_WRAP_MASK);
  }

  /**
   * Frees memory by discarding the events, record and message of the oldest command result that
   * still has them.
   */
  shorten(): void {
    this.bytes -= this.texts.numberAt(this.textOf(this.brief));
    this.brief += 1;
    this.texts.releaseBefore(this.brief < this.next ? this.textOf(this.brief) : null);
  }

  /**
   * Takes a snapshot of the queue without copying data. The queue's buffers are not reused until
   * the snapshot is released.
   */
  image(): DeduplicationQueueSnapshot {
    const [row, count] = [this.first & ROW_NUMBER_WRAP_MASK, this.size];
    const pages = this.rows.hold(row, count);
    const { full } = this;
    const lines = full === 0 ? null : this.texts.imageFrom(this.textOf(this.brief));
    return {
      count,
      full,
      reasons: [...this.rows.reasons],
      rows: () => copyDeduplicationRows(pages, row, count),
      *outcomes() {
        for (const written of lines?.written ?? []) yield Buffer.from(written);
      },
      release: () => {
        pages.release();
        lines?.release();
      },
    };
  }

  /**
   * Restores the table of rejection reasons (error code and rule id) from a snapshot. Each rejected
   * command refers to an item of this table. Call this on an empty queue, before restoring any
   * commands.
   */
  restoreReasons(reasons: readonly RejectionReason[]): void {
    invariant(this.next === 0, 'a snapshot must be restored into an empty deduplication queue');
    this.rows.reasons = [...reasons];
  }

  /**
   * Restores commands from a snapshot, which stores one fixed-size binary row per command. The rows
   * do not hold the commands' events and records; `restoreOutcomes` restores those.
   */
  restoreRows(rows: Buffer): void {
    for (let at = 0; at < rows.length; at += DEDUPLICATION_ROW_BYTES) {
      const row = this.next & ROW_NUMBER_WRAP_MASK;
      this.rows.putBytes(row, rows, at);
      this.index.add(row, this.rows.hashOf(row));
      this.next += 1;
    }
    this.brief = this.next;
  }

  /**
   * Restores the complete results of the newest commands from a snapshot. `lines` holds one line of
   * text per command, oldest first. Call `restoreRows` before this method.
   */
  restoreOutcomes(lines: readonly string[]): void {
    invariant(
      lines.length <= this.size,
      'a snapshot must not have more full outcomes than commands',
    );
    this.brief = this.next - lines.length;
    for (const [at, line] of lines.entries()) {
      invariant(/^O\d+ /.test(line), 'a snapshot must contain every full command outcome');
      const text = this.texts.push(`${line}\n`);
      this.rows.setText((this.brief + at) & ROW_NUMBER_WRAP_MASK, text);
      this.bytes += this.texts.numberAt(text);
    }
  }

  /** Returns true if a namespace has a full outcome of a log entry up to `index`. */
  hasFullOutcomeUpTo(namespace: number, index: number): boolean {
    for (let number = this.brief; number < this.next; number += 1) {
      const row = number & ROW_NUMBER_WRAP_MASK;
      if (this.rows.namespaceOf(row) === namespace) return this.rows.outcomeOf(row).index <= index;
    }
    return false;
  }

  private addRow(
    command: DeduplicationEntry,
    namespace: number,
    age: CumulativeLeaderTimeMs,
  ): number {
    const row = this.next & ROW_NUMBER_WRAP_MASK;
    parseCommandId(command.commandId);
    this.rows.put(row, parsedCommandIdBuffer, command, age, namespace);
    this.index.add(row, this.rows.hashOfId(parsedCommandIdBuffer));
    this.next += 1;
    return row;
  }

  private textOf(number: number): number {
    return this.rows.textOf(number & ROW_NUMBER_WRAP_MASK);
  }
}

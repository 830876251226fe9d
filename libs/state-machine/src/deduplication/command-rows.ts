import { invariant, type LogAge, type LogIndex, type LogTime } from '@metad/foundation';
import type { ErrorCode } from '@metad/contract';
import type { Outcome } from '../outcome.js';
import { timeOfWords } from './command-id.js';
import { PageQueue, PAGE_ROWS } from '../off-heap/page-queue.js';
import type { Chunk, HeldChunks } from '../off-heap/chunks.js';

/** Bytes of one row, in memory and in an image, little endian: id, hash, numbers, flags. */
export const ROW_BYTES = 16 + 8 + 40 + 4;
const HASH = 16;
const INDEX = 24;
const TIME = 32;
const VERSION = 40;
const FENCE = 48;
const AGE = 56;
const FLAGS = 64;
const NAMESPACE = 66;
/** A page begins with the place of a text for each of its rows. */
const HEAD_BYTES = 4;
/** Bytes copied out of an image at a time, about. */
const CHUNK_ROWS = 4_096;

const ACCEPTED = 1;
const CHANGED = 2;
const REASON_SHIFT = 2;
const REASONS_MAX = 1 << 14;
const NO_FENCE = -1;

/** A command that has been applied: what it said, in short, and what became of it. */
export interface RememberedCommand {
  readonly commandId: string;
  /** Hash of what a retry must repeat: namespace, command, data, `expect`. */
  readonly high: number;
  readonly low: number;
  /** Estimated size of what a full outcome keeps in memory; 0 in brief. */
  readonly bytes: number;
  readonly outcome: Outcome;
}

/** Why a command was refused, as far as it is kept in brief. */
export type Reason = readonly [code: ErrorCode, rule: string];

/**
 * What is kept of every remembered command, one row each, as an image has it: the garbage collector
 * sees a handful of objects for hundreds of commands. Beside it stands where the text of the
 * outcome lies.
 */
export class CommandRows {
  /** Codes and rules that refusals have named; there are as many as the program has rules. */
  reasons: Reason[] = [];
  private readonly pages = new PageQueue(HEAD_BYTES + ROW_BYTES);

  /**
   * Ids come from clients, who must not be able to choose them so that they collide: `seed` is
   * drawn by each node for itself. It has no influence on what is found, only on how soon.
   */
  constructor(private readonly seed: number) {}

  /** Lets the pages go whose rows are all before `row`. */
  dropBefore(row: number): void {
    this.pages.dropBefore(row);
  }

  /**
   * Fills the first row of all, or the next after the last. Of the outcome it says what is left in
   * brief: no events, no record, no message. `age`: that of the partition.
   */
  put(
    row: number,
    id: Uint32Array,
    { high, low, outcome }: RememberedCommand,
    age: LogAge,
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

  /** `namespace`: see `put`; null for any. */
  holds(row: number, id: Uint32Array, namespace: number | null): boolean {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row);
    // Ids that were made one after another differ in their last word.
    return (
      view.getUint32(at + 12, true) === id[3] &&
      view.getUint32(at, true) === id[0] &&
      view.getUint32(at + 4, true) === id[1] &&
      view.getUint32(at + 8, true) === id[2] &&
      (namespace === null || view.getUint16(at + NAMESPACE, true) === namespace)
    );
  }

  /** Of the id of a row's command. */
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

  /** Where the text of the outcome lies, if it is kept in full. */
  textOf(row: number): number {
    return this.pages.pageOf(row).words[row & (PAGE_ROWS - 1)] as number;
  }

  setText(row: number, place: number): void {
    this.pages.pageOf(row).words[row & (PAGE_ROWS - 1)] = place;
  }

  ageOf(row: number): LogAge {
    return this.pages.pageOf(row).view.getFloat64(offsetOf(row) + AGE, true) as LogAge;
  }

  namespaceOf(row: number): number {
    return this.pages.pageOf(row).view.getUint16(offsetOf(row) + NAMESPACE, true);
  }

  /** When the command's id was made, if the id says so: see `timeOfWords`. */
  madeAtOf(row: number): number | null {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row);
    return timeOfWords(view.getUint32(at, true), view.getUint32(at + 4, true));
  }

  /** The hash of what the command said. */
  contentOf(row: number): Pick<RememberedCommand, 'high' | 'low'> {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row) + HASH;
    return { high: view.getInt32(at, true), low: view.getInt32(at + 4, true) };
  }

  /** The outcome in brief. */
  outcomeOf(row: number): Outcome {
    const { view } = this.pages.pageOf(row);
    const at = offsetOf(row);
    const index = view.getFloat64(at + INDEX, true) as LogIndex;
    const time = view.getFloat64(at + TIME, true) as LogTime;
    const flags = view.getUint16(at + FLAGS, true);
    if ((flags & ACCEPTED) === 0) {
      const [code, rule] = this.reasons[flags >> REASON_SHIFT] as Reason;
      const message = 'it was refused when it first came; the details are no longer kept';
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

  /** The pages with `count` rows from `row` on: see `copiesOf`. */
  hold(row: number, count: number): HeldChunks {
    return this.pages.hold(row, count);
  }

  /** Takes a row as an image has it. */
  putBytes(row: number, bytes: Buffer, at: number): void {
    this.pages.extendTo(row);
    bytes.copy(this.pages.pageOf(row).bytes, offsetOf(row), at, at + ROW_BYTES);
  }

  private flagsOf(outcome: Outcome): number {
    if (outcome.accepted) return ACCEPTED | (outcome.changed ? CHANGED : 0);
    const { code, rule } = outcome.rejection;
    const { reasons } = this;
    let at = reasons.findIndex((known) => known[0] === code && known[1] === rule);
    if (at < 0) at = reasons.push([code, rule]) - 1;
    invariant(at < REASONS_MAX, 'rules have names, not data in their names');
    return at << REASON_SHIFT;
  }
}

/** The id of a row, read at once. */
const idWords = new Uint32Array(4);

const offsetOf = (row: number): number =>
  PAGE_ROWS * HEAD_BYTES + (row & (PAGE_ROWS - 1)) * ROW_BYTES;

/** Copies of `count` rows, one after another; the first page holds row `first`. */
export function* copiesOf({ chunks }: HeldChunks, first: number, count: number): Generator<Buffer> {
  const begin = first & (PAGE_ROWS - 1);
  const end = begin + count;
  for (let from = begin; from < end; from += CHUNK_ROWS) {
    const to = Math.min(from + CHUNK_ROWS, end);
    const chunk = Buffer.allocUnsafeSlow((to - from) * ROW_BYTES);
    for (let row = from; row < to;) {
      const rows = Math.min(PAGE_ROWS - (row & (PAGE_ROWS - 1)), to - row);
      const { bytes } = chunks[Math.floor(row / PAGE_ROWS)] as Chunk;
      const at = offsetOf(row);
      bytes.copy(chunk, (row - from) * ROW_BYTES, at, at + rows * ROW_BYTES);
      row += rows;
    }
    yield chunk;
  }
}

import { invariant, type LogAge } from '@metad/foundation';
import { NONE, RowIndex } from '../off-heap/row-index.js';
import { ROW_MASK } from '../off-heap/page-queue.js';
import { TextQueue } from '../off-heap/text-queue.js';
import { readCommandId, words } from './command-id.js';
import {
  CommandRows,
  copiesOf,
  ROW_BYTES,
  type Reason,
  type RememberedCommand,
} from './command-rows.js';
import { outcomeText, readOutcome } from './outcome-text.js';
import { SHARED, type ForgottenCommands } from './forgotten-commands.js';

/** What a queue holds at one moment: it stays so until the image is released. */
export interface QueueImage {
  readonly count: number;
  /** How many of the newest are kept in full. */
  readonly full: number;
  readonly reasons: readonly Reason[];
  /** A row of `ROW_BYTES` for each, oldest first. */
  rows(): Generator<Buffer>;
  /** A line for each that is kept in full, oldest first: `O`, its estimated size, a space, JSON. */
  outcomes(): Generator<Buffer>;
  release(): void;
}

/**
 * Remembered commands in the order of their coming, found by their ids.
 *
 *     oldest … first ──── in brief ──── brief ──── in full ──── next
 *
 * In brief a command costs 72 bytes in pages, which are used again when their commands are
 * forgotten, and 12 or more in the index; what is kept in full beside it is text in chunks, which
 * are used again as well. None of it is an object for the garbage collector to visit.
 */
export class CommandQueue {
  private readonly rows: CommandRows;
  private readonly index = new RowIndex();
  private readonly texts = new TextQueue();
  // Commands are numbered from the first that was ever remembered; number & ROW_MASK is the row.
  private first = 0;
  private brief = 0;
  private next = 0;
  /** Estimated size of all outcomes in full. */
  bytes = 0;

  constructor(hashSeed: number) {
    this.rows = new CommandRows(hashSeed);
  }

  get size(): number {
    return this.next - this.first;
  }

  /** How many of the newest are kept in full. */
  get full(): number {
    return this.next - this.brief;
  }

  /**
   * `namespace`: the number of the one that the command was sent to; null for any. What several
   * share is told in brief: no client's data are in it.
   */
  find(commandId: string, namespace: number | null): RememberedCommand | null {
    const { rows, index } = this;
    readCommandId(commandId);
    let link = index.first(rows.hashOfId(words));
    while (link !== NONE && !rows.holds(link - 1, words, namespace)) link = index.after(link);
    if (link === NONE) return null;
    const row = link - 1;
    const number = this.first + ((row - this.first) & ROW_MASK);
    const known = { commandId, ...rows.contentOf(row) };
    const brief = rows.outcomeOf(row);
    if (number < this.brief || namespace === SHARED) {
      return { ...known, bytes: 0, outcome: { ...brief, brief: true } };
    }
    const line = this.texts.lineAt(rows.textOf(row));
    const space = line.indexOf(' ');
    const outcome = readOutcome(line.slice(space + 1), brief);
    return { ...known, bytes: Number(line.slice(1, space)), outcome };
  }

  /** `age`: that of the partition now. */
  add(command: RememberedCommand, namespace: number, age: LogAge): void {
    const row = this.next & ROW_MASK;
    readCommandId(command.commandId);
    this.rows.put(row, words, command, age, namespace);
    this.index.add(row, this.rows.hashOfId(words));
    this.next += 1;
    this.bytes += command.bytes;
    this.rows.setText(row, this.texts.push(`O${command.bytes} ${outcomeText(command.outcome)}\n`));
  }

  /** Whether the oldest came when the partition's age was `age`, or before. */
  isSince(age: number): boolean {
    return this.first < this.next && this.rows.ageOf(this.first & ROW_MASK) <= age;
  }

  /** The oldest is forgotten. */
  drop(forgotten: ForgottenCommands): void {
    if (this.brief === this.first) this.shorten();
    const row = this.first & ROW_MASK;
    this.index.remove(row);
    const madeAt = this.rows.madeAtOf(row);
    if (madeAt !== null) forgotten.add(this.rows.namespaceOf(row), madeAt);
    this.first += 1;
    this.rows.dropBefore(this.first & ROW_MASK);
  }

  /** The oldest that is kept in full is from now on kept in brief. */
  shorten(): void {
    this.bytes -= this.texts.numberAt(this.textOf(this.brief));
    this.brief += 1;
    this.texts.letGoBefore(this.brief < this.next ? this.textOf(this.brief) : null);
  }

  /** Holds pages and chunks, and copies nothing before it is read. */
  image(): QueueImage {
    const [row, count] = [this.first & ROW_MASK, this.size];
    const pages = this.rows.hold(row, count);
    const { full } = this;
    const lines = full === 0 ? null : this.texts.imageFrom(this.textOf(this.brief));
    return {
      count,
      full,
      reasons: [...this.rows.reasons],
      rows: () => copiesOf(pages, row, count),
      *outcomes() {
        for (const written of lines?.written ?? []) yield Buffer.from(written);
      },
      release: () => {
        pages.release();
        lines?.release();
      },
    };
  }

  /** The first step into an empty table. */
  restoreReasons(reasons: readonly Reason[]): void {
    invariant(this.next === 0, 'an image is restored into an empty table');
    this.rows.reasons = [...reasons];
  }

  /** Adds whole rows of an image; each command is kept in brief. */
  restoreRows(rows: Buffer): void {
    for (let at = 0; at < rows.length; at += ROW_BYTES) {
      const row = this.next & ROW_MASK;
      this.rows.putBytes(row, rows, at);
      this.index.add(row, this.rows.hashOf(row));
      this.next += 1;
    }
    this.brief = this.next;
  }

  /** The newest commands, which have their rows, are kept in full: a line each, oldest first. */
  restoreOutcomes(lines: readonly string[]): void {
    invariant(lines.length <= this.size, 'what is kept in full is among what is remembered');
    this.brief = this.next - lines.length;
    for (const [at, line] of lines.entries()) {
      invariant(/^O\d+ /.test(line), 'an image holds all outcomes that are kept in full');
      const text = this.texts.push(`${line}\n`);
      this.rows.setText((this.brief + at) & ROW_MASK, text);
      this.bytes += this.texts.numberAt(text);
    }
  }

  private textOf(number: number): number {
    return this.rows.textOf(number & ROW_MASK);
  }
}

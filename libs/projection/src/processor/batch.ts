import {
  createEvent,
  type AppliedEntry,
  type RecordChange,
  type StoredRecord,
} from '@metad/eventsourcing';
import type { Checkpoint, CheckpointMove, Cursor } from '../checkpoint/checkpoint.js';
import { ProjectionDispatch, type ProjectionEventBus } from '../handler/projection-dispatch.js';
import type { RowSink } from '../handler/projection-handler.js';
import type { ProjectionVersion, VersionedTable } from './projection-version.js';
import { RowBuffer } from '../table/row-buffer.js';
import { keyOf, rowText, type Row, type TableShape } from '../table/table-shape.js';

/** A change that waits for an operator instead of being projected. */
export interface DeadLetter {
  /** Through which the change came. */
  readonly cursor: Cursor;
  readonly entry: AppliedEntry;
  readonly change: RecordChange;
  readonly reason: string;
  /** True for a change that waits only because an earlier one of its record does. */
  readonly follows: boolean;
}

/**
 * What one transaction writes: rows of many projections and partitions, dead letters, and every
 * checkpoint that moved. Cursors move as changes are folded in, so a batch that is given up must be
 * followed by reading the checkpoints again.
 */
export class Batch {
  private readonly starts = new Map<Cursor, Checkpoint>();
  private readonly buffers = new Map<VersionedTable, RowBuffer>();
  private readonly letters: DeadLetter[] = [];
  private readonly sink = new BatchSink(this);
  /** Changes folded in, over all projections: what the batch is bounded by. */
  changes = 0;
  /** Entries, counted once per partition however many projections took them. */
  entries = 0;

  /** The entries themselves, when somebody wants them after the batch is written; else empty. */
  readonly collected: AppliedEntry[] = [];

  constructor(
    private readonly eventBus: ProjectionEventBus,
    private readonly collects = false,
  ) {}

  count(entry: AppliedEntry): void {
    this.entries += 1;
    if (this.collects) this.collected.push(entry);
  }

  get isEmpty(): boolean {
    return this.starts.size === 0;
  }

  /** Moves a cursor onto `entry`, remembering where it stood before the batch. */
  move(cursor: Cursor, entry: AppliedEntry): void {
    this.touch(cursor);
    cursor.index = entry.index;
    cursor.term = entry.term;
    cursor.time = entry.time;
  }

  /** Remembers a cursor's start before its digest moves. */
  touch(cursor: Cursor): void {
    if (!this.starts.has(cursor)) this.starts.set(cursor, cursor.checkpoint());
  }

  /**
   * Publishes one change to a projection, whose handler adds its rows to this batch. If the handler
   * throws, the exception propagates and the caller must discard the batch.
   */
  fold(
    version: ProjectionVersion,
    cursor: Cursor,
    change: RecordChange,
    entry: AppliedEntry,
  ): void {
    this.touch(cursor);
    this.changes += 1;
    const dispatch = new ProjectionDispatch(
      version.definition.handler,
      this.sink.of(version, cursor),
    );
    this.eventBus.publish(createEvent(change, entry), dispatch);
  }

  /** Adds the rows of a record that begins with the tables: a rebuild from a snapshot. */
  load(version: ProjectionVersion, cursor: Cursor, record: StoredRecord): void {
    const { handler } = version.definition;
    this.touch(cursor);
    this.changes += 1;
    const sink = this.sink.of(version, cursor);
    try {
      if (handler.rowsOf) {
        for (const { table, rows } of handler.rowsOf(record)) sink.replace(table, [], rows);
      } else {
        handler.beginWith?.(record, sink);
      }
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause);
      const where = `projection ${version.name} failed on ${record.kind} ${record.key}`;
      throw new Error(`${where}: ${reason}`, { cause });
    }
  }

  park(letter: DeadLetter): void {
    this.changes += 1;
    this.letters.push(letter);
  }

  bufferOf(table: VersionedTable): RowBuffer {
    let buffer = this.buffers.get(table);
    if (!buffer) {
      buffer = new RowBuffer(table);
      this.buffers.set(table, buffer);
    }
    return buffer;
  }

  /** Taken once, when the batch is full: what the cursors reach in later batches is not part. */
  moves(): readonly CheckpointMove[] {
    return [...this.starts].map(([cursor, from]) => ({ cursor, from, to: cursor.checkpoint() }));
  }

  tables(): readonly RowBuffer[] {
    return [...this.buffers.values()].filter((buffer) => !buffer.isEmpty);
  }

  deadLetters(): readonly DeadLetter[] {
    return this.letters;
  }
}

/** The sink handed to handlers; one object per batch, pointed at the change being folded. */
class BatchSink implements RowSink {
  private version: ProjectionVersion | null = null;
  private cursor: Cursor | null = null;

  constructor(private readonly batch: Batch) {}

  of(version: ProjectionVersion, cursor: Cursor): this {
    this.version = version;
    this.cursor = cursor;
    return this;
  }

  replace(shape: TableShape, before: readonly Row[], after: readonly Row[]): void {
    const [table, cursor] = this.target(shape);
    const buffer = this.batch.bufferOf(table);
    if (shape.writes === 'sum') {
      this.replaceAdded(buffer, cursor, before, after);
    } else if (before.length <= 1 && after.length <= 1) {
      this.replaceOne(buffer, cursor, before[0], after[0]);
    } else {
      this.replaceMany(buffer, cursor, before, after);
    }
  }

  /** The usual case, one record in one row. */
  private replaceOne(buffer: RowBuffer, cursor: Cursor, before?: Row, after?: Row): void {
    const { seed, shape } = buffer.table;
    if (before) {
      cursor.digest.subtract(seed, before);
      if (!after || !hasSameKey(shape, before, after)) {
        buffer.remove(cursor, before);
      }
    }
    if (after) {
      cursor.digest.add(seed, after);
      buffer.put(cursor, after);
    }
  }

  /** A record in many rows: those that stay as they are cost no write. */
  private replaceMany(
    buffer: RowBuffer,
    cursor: Cursor,
    before: readonly Row[],
    after: readonly Row[],
  ): void {
    const { seed, shape } = buffer.table;
    const old = new Map(before.map((row) => [keyOf(shape, row), row]));
    for (const row of after) {
      const key = keyOf(shape, row);
      const was = old.get(key);
      old.delete(key);
      if (was && isSameRow(was, row)) continue;
      if (was) cursor.digest.subtract(seed, was);
      cursor.digest.add(seed, row);
      buffer.put(cursor, row);
    }
    for (const row of old.values()) {
      cursor.digest.subtract(seed, row);
      buffer.remove(cursor, row);
    }
  }

  /** Most changes of a record leave what it gives to the sums as it is. */
  private replaceAdded(
    buffer: RowBuffer,
    cursor: Cursor,
    before: readonly Row[],
    after: readonly Row[],
  ): void {
    const isSame = (row: Row, at: number): boolean => isSameRow(row, after[at] ?? []);
    if (before.length === after.length && before.every(isSame)) return;
    for (const row of before) this.add(buffer, cursor, row, -1n);
    for (const row of after) this.add(buffer, cursor, row, 1n);
  }

  private add(buffer: RowBuffer, cursor: Cursor, row: Row, times: bigint): void {
    const { seed, shape } = buffer.table;
    cursor.digest.addSums(seed, shape, row, times);
    buffer.add(cursor, row, times);
  }

  append(shape: TableShape, row: Row): void {
    const [table, cursor] = this.target(shape);
    const text = rowText(row);
    cursor.digest.addText(table.seed, text);
    this.batch.bufferOf(table).append(cursor, text);
  }

  private target(shape: TableShape): [VersionedTable, Cursor] {
    const { version, cursor } = this;
    if (!version || !cursor) throw new TypeError('a sink is used only while its handler runs');
    return [version.tableOf(shape), cursor];
  }
}

const hasSameKey = ({ keyColumns }: TableShape, one: Row, other: Row): boolean =>
  one.every((cell, at) => at >= keyColumns || cell === other[at]);

const isSameRow = (one: Row, other: Row): boolean =>
  one.length === other.length && one.every((cell, at) => cell === other[at]);

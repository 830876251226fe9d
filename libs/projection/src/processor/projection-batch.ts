import {
  CommittedEvent,
  type AppliedEntry,
  type RecordChange,
  type StoredRecord,
} from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import type { Checkpoint, CheckpointUpdate, ProjectionCursor } from '../checkpoint/checkpoint.js';
import type { ErasureStep } from '../erasure/erasure-step.js';
import {
  ProjectionEventDelivery,
  type ProjectionEventBus,
} from '../handler/projection-event-delivery.js';
import type { RowSink } from '../handler/projection-handler.js';
import type { FailedRecord, ProjectionVersion, VersionedTable } from './projection-version.js';
import { RowBuffer } from '../table/row-buffer.js';
import {
  rowKeyOf,
  encodeCopyRow,
  type Row,
  type ProjectionTableDefinition,
} from '../table/table-shape.js';

/** A change from the log, or a record from a snapshot, whose rows were added to a batch. */
export type RowSource = { readonly version: ProjectionVersion; readonly partition: PartitionId } & (
  | { readonly change: RecordChange; readonly entry: AppliedEntry }
  | { readonly record: StoredRecord }
);

export function recordOfSource(source: RowSource): FailedRecord {
  const { kind, namespace, key } = 'change' in source ? source.change : source.record;
  const index = 'change' in source ? source.entry.index : null;
  return { kind, namespace, key, partition: source.partition, index };
}

/** Thrown when a projection's handler fails on a record from a snapshot. */
export class RecordLoadFailure extends Error {}

/**
 * Collects everything that one PostgreSQL transaction will write: rows of many projections and
 * partitions, and checkpoint updates. Adding changes advances the in-memory log
 * positions (cursors). If a batch is discarded, the caller must therefore reload the cursors from
 * the database.
 */
export class ProjectionBatch {
  private readonly starts = new Map<ProjectionCursor, Checkpoint>();
  private readonly buffers = new Map<VersionedTable, RowBuffer>();
  private readonly sink = new BatchSink(this);
  /** Number of changes in the batch, over all projections. It limits the batch's size. */
  changes = 0;
  /** Number of log entries in the batch. An entry counts once, however many projections use it. */
  entries = 0;

  /**
   * The log entries in this batch, which are passed to the `onWritten` callback after the commit.
   * Empty unless the batch was created with `collects` set to true.
   */
  readonly collected: AppliedEntry[] = [];
  /** The log entries in this batch that are linked to other partitions. */
  readonly linked: AppliedEntry[] = [];
  /** The effect of this batch on each projection's marks of whole reads. The default is `lost`. */
  readonly wholeness = new Map<string, 'kept' | 'lost' | 'restored'>();
  /** The origins of the rows, in order, so that a rejected row can be traced to its record. */
  readonly sources: RowSource[] = [];
  /**
   * The erasure that follows the entries of this batch, or null. A batch with an erasure takes no
   * further entries. Writing it changes the digests of the cursors, so the caller must wait for the
   * write before it collects the next batch.
   */
  erasure: ErasureStep | null = null;
  /** Selects the rows of append-only tables that are neither written nor added to the digest. */
  omitsRow: ((row: Row) => boolean) | null = null;

  constructor(
    private readonly eventBus: ProjectionEventBus,
    private readonly collects = false,
  ) {}

  /** Returns an empty batch that uses the same event bus. */
  createEmpty(): ProjectionBatch {
    return new ProjectionBatch(this.eventBus);
  }

  count(entry: AppliedEntry): void {
    this.entries += 1;
    if (entry.link !== undefined) this.linked.push(entry);
    if (this.collects) this.collected.push(entry);
  }

  get isEmpty(): boolean {
    return this.starts.size === 0;
  }

  /**
   * Marks the log up to `entry` as processed by advancing `cursor` to that entry. The cursor's
   * original position is saved first, for the compare-and-set on the stored checkpoint.
   */
  move(cursor: ProjectionCursor, entry: AppliedEntry): void {
    this.touch(cursor);
    cursor.index = entry.index;
    cursor.term = entry.term;
    cursor.time = entry.time;
  }

  /**
   * Saves a cursor's current log position and row digest, unless this batch has already saved them.
   * The saved values are used for the compare-and-set on the stored checkpoint. Call this method
   * before modifying the cursor.
   */
  touch(cursor: ProjectionCursor): void {
    if (!this.starts.has(cursor)) this.starts.set(cursor, cursor.checkpoint());
  }

  /** Returns true if this batch has taken `cursor` past the entry at `index`. */
  hasPassed(cursor: ProjectionCursor, index: number): boolean {
    return index <= cursor.index && index > (this.starts.get(cursor)?.index ?? Infinity);
  }

  cursors(): readonly ProjectionCursor[] {
    return [...this.starts.keys()];
  }

  /**
   * Publishes one change to a projection, whose handler adds its rows to this batch. If the handler
   * throws, the exception propagates and the caller must discard the batch.
   */
  applyChange(
    version: ProjectionVersion,
    cursor: ProjectionCursor,
    change: RecordChange,
    entry: AppliedEntry,
  ): void {
    this.touch(cursor);
    this.changes += 1;
    this.sources.push({ version, partition: cursor.partition, change, entry });
    const dispatch = new ProjectionEventDelivery(
      version.definition.handler,
      this.sink.of(version, cursor),
    );
    this.eventBus.publish(new CommittedEvent(change, entry), dispatch);
  }

  /** Adds the initial rows of a record during a rebuild from a snapshot. */
  load(version: ProjectionVersion, cursor: ProjectionCursor, record: StoredRecord): void {
    const { handler } = version.definition;
    this.touch(cursor);
    this.changes += 1;
    this.sources.push({ version, partition: cursor.partition, record });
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
      throw new RecordLoadFailure(`${where}: ${reason}`, { cause });
    }
  }

  /** Ends the batch with a step of an erasure. */
  endWith(erasure: ErasureStep): void {
    for (const [, cursor] of erasure.cursors) this.touch(cursor);
    this.erasure = erasure;
  }

  /** Adds a row that is copied from another version of an append-only table. */
  copy(
    version: ProjectionVersion,
    cursor: ProjectionCursor,
    table: ProjectionTableDefinition,
    row: Row,
  ): void {
    this.touch(cursor);
    this.changes += 1;
    this.sink.of(version, cursor).append(table, row);
  }

  bufferOf(table: VersionedTable): RowBuffer {
    let buffer = this.buffers.get(table);
    if (!buffer) {
      buffer = new RowBuffer(table);
      this.buffers.set(table, buffer);
    }
    return buffer;
  }

  /**
   * Returns the old and new value of every checkpoint that this batch updates. Call this method
   * once, before the next batch starts to advance the same cursors.
   */
  moves(): readonly CheckpointUpdate[] {
    return [...this.starts].map(([cursor, from]) => ({
      cursor,
      from,
      to: cursor.checkpoint(),
      isWhole: this.wholeMarkOf(cursor, from),
    }));
  }

  private wholeMarkOf(cursor: ProjectionCursor, from: Checkpoint): boolean | undefined {
    const wholeness = this.wholeness.get(cursor.projection) ?? 'lost';
    if (wholeness === 'lost') return cursor.index === from.index ? undefined : false;
    // A checkpoint at index 0 counts as whole without the mark.
    return wholeness === 'restored' || from.index === 0 ? true : undefined;
  }

  tables(): readonly RowBuffer[] {
    return [...this.buffers.values()].filter((buffer) => !buffer.isEmpty);
  }
}

/** The `RowSink` that handlers receive. Each batch has one, which is reused for every change. */
class BatchSink implements RowSink {
  private version: ProjectionVersion | null = null;
  private cursor: ProjectionCursor | null = null;

  constructor(private readonly batch: ProjectionBatch) {}

  of(version: ProjectionVersion, cursor: ProjectionCursor): this {
    this.version = version;
    this.cursor = cursor;
    return this;
  }

  replace(shape: ProjectionTableDefinition, before: readonly Row[], after: readonly Row[]): void {
    const [table, cursor] = this.target(shape);
    const buffer = this.batch.bufferOf(table);
    if (shape.writes === 'sum') {
      this.replaceSums(buffer, cursor, before, after);
    } else if (before.length <= 1 && after.length <= 1) {
      this.replaceOne(buffer, cursor, before[0], after[0]);
    } else {
      this.replaceMany(buffer, cursor, before, after);
    }
  }

  /** Replaces a record's table row. This is the fast path for records that have at most one row. */
  private replaceOne(buffer: RowBuffer, cursor: ProjectionCursor, before?: Row, after?: Row): void {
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

  /**
   * Replaces the table rows of a record that produces several rows. Unchanged rows are not written.
   */
  private replaceMany(
    buffer: RowBuffer,
    cursor: ProjectionCursor,
    before: readonly Row[],
    after: readonly Row[],
  ): void {
    const { seed, shape } = buffer.table;
    const old = new Map(before.map((row) => [rowKeyOf(shape, row), row]));
    for (const row of after) {
      const key = rowKeyOf(shape, row);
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

  /**
   * Updates an aggregate table by subtracting a record's old values from the totals and adding its
   * new values. Does nothing in the common case that the values are unchanged.
   */
  private replaceSums(
    buffer: RowBuffer,
    cursor: ProjectionCursor,
    before: readonly Row[],
    after: readonly Row[],
  ): void {
    const isSame = (row: Row, at: number): boolean => isSameRow(row, after[at] ?? []);
    if (before.length === after.length && before.every(isSame)) return;
    for (const row of before) this.add(buffer, cursor, row, -1n);
    for (const row of after) this.add(buffer, cursor, row, 1n);
  }

  private add(buffer: RowBuffer, cursor: ProjectionCursor, row: Row, times: bigint): void {
    const { seed, shape } = buffer.table;
    cursor.digest.addSums(seed, shape, row, times);
    buffer.add(cursor, row, times);
  }

  append(shape: ProjectionTableDefinition, row: Row): void {
    if (this.batch.omitsRow?.(row) === true) return;
    const [table, cursor] = this.target(shape);
    if (this.version && shape.wideViews?.isNeededFor(row) === true) this.version.hasWideRows = true;
    const text = encodeCopyRow(row);
    cursor.digest.addText(table.seed, text);
    this.batch.bufferOf(table).append(cursor, text);
  }

  private target(shape: ProjectionTableDefinition): [VersionedTable, ProjectionCursor] {
    const { version, cursor } = this;
    if (!version || !cursor)
      throw new TypeError('a RowSink can be used only while its handler is running');
    return [version.tableOf(shape), cursor];
  }
}

const hasSameKey = ({ keyColumns }: ProjectionTableDefinition, one: Row, other: Row): boolean =>
  one.every((cell, at) => at >= keyColumns || cell === other[at]);

const isSameRow = (one: Row, other: Row): boolean =>
  one.length === other.length && one.every((cell, at) => cell === other[at]);

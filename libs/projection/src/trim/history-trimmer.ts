import type { StoredRecord } from '@metad/eventsourcing';
import { asLogIndex, type Clock, type LogIndex, type PartitionId } from '@metad/foundation';
import { FencedError } from '../checkpoint/checkpoint.js';
import {
  raiseTableHorizon,
  readTableHorizon,
  type HistoryHorizon,
} from '../checkpoint/history-horizon.js';
import type { SqlDatabase } from '../postgres/sql-database.js';
import type { ProjectionProcessor } from '../processor/projection-processor.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { TimeSlicer } from '../processor/time-slicer.js';
import { readAppendedRows } from '../rebuild/row-scan.js';
import { RowDigest } from '../table/row-digest.js';
import { quoteIdentifier } from '../table/statements.js';
import { encodeCopyRow, type Row } from '../table/table-shape.js';
import {
  identityKey,
  identityOfRecord,
  identityOfRow,
  startRowOf,
  type RecordIdentity,
  type RecordName,
  type StartRowLookup,
} from './base-rows.js';
import { replaceWithStartRows, type RowReplacement } from './replace-rows.js';
import { StartRows } from './start-rows.js';
import { parseRowText } from '../table/row-text.js';

export interface HistoryTrimmerDependencies {
  readonly database: SqlDatabase;
  readonly processor: ProjectionProcessor;
  readonly clock: Clock;
  /** Returns a partition's records at a log index, or null if this node cannot reconstruct them. */
  baseAt(partition: PartitionId, index: LogIndex): Promise<Iterable<StoredRecord> | null>;
  /** Derives start rows from the stored rows, for a node that has no base. */
  deriveStartRow(lastRow: Row): Row | null;
}

/** One statement lists the records of this many rows, and of the rest of the last row's log entry. */
const rowsPerStatement = 20_000;
/** Maximum number of records that one transaction looks up. */
const recordsMax = 2_000;

/** The digest of a partition's rows up to `trimmed`, as this node left them. */
interface TrimmedRows {
  readonly trimmed: LogIndex;
  readonly digest: RowDigest;
}

/** The state of one trim of one partition. */
interface Trim extends RowReplacement {
  readonly version: ProjectionVersion;
  deleted: number;
}

/** What a trim needs of the records at the horizon. */
interface Base {
  readonly rows: StartRows;
  readonly digest: RowDigest;
  /** The records with a lease or an owner that have not changed since the previous horizon. */
  readonly leased: readonly RecordIdentity[];
}

/**
 * Replaces the rows of a history table up to a horizon with one start row for each record of the
 * base, which gives the same rows as a rebuild from the base.
 *
 * Invariants:
 * - The horizon is published before the first row is deleted.
 * - Every transaction moves the checkpoint's digest with the rows, and leaves each record's state at
 *   the horizon readable. A trim can therefore stop anywhere, and any node can repeat it.
 *
 * The database work follows the number of records that changed since the previous horizon or have a
 * lease. Other start rows are read only by the first trim of a writer, or if they are out of date.
 */
export class HistoryTrimmer {
  private readonly previous = new WeakMap<ProjectionVersion, Map<PartitionId, TrimmedRows>>();

  constructor(
    private readonly ports: HistoryTrimmerDependencies,
    private readonly rowsMax = 4_000,
  ) {}

  /**
   * Trims a partition whose checkpoint has reached the horizon, and returns the number of rows
   * deleted. Rejects with `FencedError` if this node stops being the partition's writer.
   */
  async trim(
    version: ProjectionVersion,
    partition: PartitionId,
    horizon: HistoryHorizon,
  ): Promise<number> {
    const { database, processor } = this.ports;
    const stored = await readTableHorizon(database, version, partition);
    const trimmed = asLogIndex(stored?.trimmed ?? 0);
    if (trimmed >= horizon.index) return 0;
    if (stored !== null && stored.index > horizon.index)
      throw new FencedError(`another node has begun to trim partition ${partition} further`);
    const record = (through: number): Promise<void> =>
      processor.amend(version, partition, async (session) => {
        // Flushing this commit also flushes the deletions before it, which a crash could undo.
        await session.run({ text: 'SET LOCAL synchronous_commit = on' });
        await raiseTableHorizon(session, version, partition, { ...horizon, trimmed: through });
      });
    await record(trimmed);
    const deleted = await this.replace(version, partition, trimmed, asLogIndex(horizon.index));
    await record(horizon.index);
    return deleted;
  }

  private async replace(
    version: ProjectionVersion,
    partition: PartitionId,
    trimmed: LogIndex,
    horizon: LogIndex,
  ): Promise<number> {
    const [table] = version.tables;
    if (!table) throw new TypeError(`projection ${version.name} has no table`);
    const slices = new TimeSlicer(this.ports.clock);
    const base = await this.ports
      .baseAt(partition, horizon)
      .then((records) => records && loadBase({ version, table, slices }, records, trimmed));
    const startRow: StartRowLookup = (identity, lastRow) => {
      if (base !== null) return base.rows.get(identity);
      const row = this.ports.deriveStartRow(parseRowText(table.shape.columns, lastRow));
      return row && encodeCopyRow(row);
    };
    let remembered = this.previous.get(version);
    if (!remembered) this.previous.set(version, (remembered = new Map<PartitionId, TrimmedRows>()));
    const previous = remembered.get(partition);
    remembered.delete(partition);
    const isKnown = previous?.trimmed === trimmed;
    const trim: Trim = {
      version,
      table,
      partition,
      horizon,
      startRow,
      slices,
      rowsMax: this.rowsMax,
      knownThrough: trimmed,
      known: isKnown ? previous.digest : new RowDigest(),
      deleted: 0,
    };
    await this.replaceChanged(trim, trimmed, base);
    if (base === null) return trim.deleted;
    if (trimmed > 0) {
      // Renewing a lease changes the record's start row without adding a history row.
      if (isKnown) await this.replaceRecords(trim, base.leased);
      const isRight = isKnown && trim.known.equals(base.digest);
      if (!isRight) await this.replaceOutdated(trim);
    }
    remembered.set(partition, { trimmed: horizon, digest: trim.known });
    return trim.deleted;
  }

  /** Replaces the rows of the records that changed between log index `after` and the horizon. */
  private async replaceChanged(trim: Trim, after: LogIndex, base: Base | null): Promise<void> {
    const { table, partition, horizon } = trim;
    const [index, , kind, namespace, id] = table.shape.columns.map((c) => quoteIdentifier(c.name));
    const { database } = this.ports;
    const inRange = `FROM ${quoteIdentifier(table.name)} WHERE partition = $1 AND ${index} > $2 AND ${index} <= $3`;
    const findEnd = `SELECT ${index}::float8 AS last ${inRange} ORDER BY ${index} OFFSET ${rowsPerStatement} LIMIT 1`;
    const text = `SELECT DISTINCT ${kind} AS kind, ${namespace} AS namespace, ${id} AS key ${inRange}`;
    for (let from: number = after, to: number; from < horizon; from = to) {
      const end = await database.run<{ readonly last: number }>({
        text: findEnd,
        values: [partition, from, horizon],
      });
      to = end.rows[0]?.last ?? horizon;
      const { rows } = await database.run<RecordName>({ text, values: [partition, from, to] });
      // A start row can appear in a later range of indexes than the rows that it has replaced.
      const records = rows
        .map(identityOfRecord)
        .filter((one) => base?.rows.isFirstVisit(one) ?? true);
      await this.replaceRecords(trim, records);
    }
  }

  /** Reads every row up to the horizon, and replaces those that are not the base's start rows. */
  private async replaceOutdated(trim: Trim): Promise<void> {
    const { table, partition, horizon, slices } = trim;
    trim.knownThrough = horizon;
    trim.known = new RowDigest();
    for await (const rows of readAppendedRows(this.ports.database, table, partition, horizon)) {
      const outdated = new Map<string, RecordIdentity>();
      for (const row of rows) {
        const [identity, text] = [identityOfRow(row), encodeCopyRow(row)];
        trim.known.addText(table.seed, text);
        if (trim.startRow(identity, text) !== text) outdated.set(identityKey(identity), identity);
        if (slices.isOver) await slices.next();
      }
      await this.replaceRecords(trim, [...outdated.values()]);
    }
  }

  /** Replaces the rows of the given records, in as many transactions as `rowsMax` requires. */
  private async replaceRecords(trim: Trim, records: readonly RecordIdentity[]): Promise<void> {
    let size = recordsMax;
    for (let done = 0; done < records.length;) {
      const some = records.slice(done, done + size);
      const replaced = await this.ports.processor.amend(
        trim.version,
        trim.partition,
        (session, digest) => replaceWithStartRows(session, trim, some, digest),
      );
      done += replaced.records;
      trim.deleted += replaced.deleted;
      size = Math.min(recordsMax, 2 * replaced.records + 1);
    }
  }
}

async function loadBase(
  { version, table, slices }: Pick<Trim, 'version' | 'table' | 'slices'>,
  records: Iterable<StoredRecord>,
  trimmed: LogIndex,
): Promise<Base> {
  const [rows, digest] = [new StartRows(), new RowDigest()];
  const leased: RecordIdentity[] = [];
  for (const record of records) {
    const { index, lease, ownership } = record;
    if (index <= trimmed && (lease !== null || ownership !== null))
      leased.push(identityOfRecord(record));
    const row = startRowOf(version, record);
    if (row) {
      const text = encodeCopyRow(row);
      rows.add(identityOfRecord(record), text);
      digest.addText(table.seed, text);
    }
    if (slices.isOver) await slices.next();
  }
  return { rows, digest, leased };
}

import type { PartitionId } from '@metad/foundation';
import type { SqlSession } from '../postgres/sql-database.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { quoteIdentifier } from '../table/statements.js';

/** Number of log indexes that one statement examines, so that it ends within its timeout. */
export const indexesPerStatement = 20_000;
/** A log entry can have thousands of rows, so a range of the loaded rows also ends after this many. */
const defaultRowsMax = 100_000;

/** The rows of one partition whose log index is greater than `after` and at most `to`. */
export interface IndexSpan {
  readonly partition: PartitionId;
  readonly after: number;
  readonly to: number;
}

/**
 * Finds the ranges of log indexes in which an earlier history table may differ from the rebuilt one.
 * A rebuild compares the tables three times, and joining their rows takes several times as long as
 * hashing them. PostgreSQL therefore hashes each range of each table once, and the callers compare
 * rows only where the checksums differ. No checksum outlives the job.
 */
export class RangeChecksums {
  private readonly checksums = new Map<string, string | null>();
  private readonly rangeEnds = new Map<string, number>();
  /** The index in each partition up to which rows are hashed. Later rows may still be written. */
  private readonly ends: ReadonlyMap<PartitionId, number>;

  /** Call the constructor when the rebuilt table has been loaded. */
  constructor(
    private readonly rebuilt: ProjectionVersion,
    private readonly rowsMax = defaultRowsMax,
  ) {
    this.ends = new Map([...rebuilt.cursors].map(([partition, { index }]) => [partition, index]));
  }

  /**
   * Yields the parts of `span` in which the table named `earlier` is not known to have the same rows
   * as the rebuilt table. Each part has at most `indexesPerStatement` indexes. `turn` is awaited
   * before each range is examined.
   */
  async *findUnequal(
    session: SqlSession,
    earlier: string,
    { partition, after: start, to: last }: IndexSpan,
    turn: () => Promise<void>,
  ): AsyncGenerator<IndexSpan> {
    const end = this.ends.get(partition) ?? 0;
    for (let after = start; after < last;) {
      await turn();
      const first = Math.floor(after / indexesPerStatement) * indexesPerStatement;
      const isHashed = after < end;
      const whole = {
        partition,
        after: first,
        to: Math.min(first + indexesPerStatement, isHashed ? end : Infinity),
      };
      const range = isHashed ? await this.findPart(session, whole, after + 1) : whole;
      const to = Math.min(range.to, last);
      if (!(isHashed && (await this.isEqual(session, earlier, range))))
        yield { partition, after, to };
      after = to;
    }
  }

  /** Divides a range by the rows of the rebuilt table, and returns the part that contains `index`. */
  private async findPart(session: SqlSession, range: IndexSpan, index: number): Promise<IndexSpan> {
    const key = `${range.partition} ${range.after}`;
    const to = this.rangeEnds.get(key) ?? (await this.readEndOfPart(session, range));
    this.rangeEnds.set(key, to);
    return index <= to ? { ...range, to } : this.findPart(session, { ...range, after: to }, index);
  }

  private async readEndOfPart(
    session: SqlSession,
    { partition, after, to }: IndexSpan,
  ): Promise<number> {
    const [table] = this.rebuilt.tables;
    const index = quoteIdentifier(table?.shape.columns[0]?.name ?? '');
    const { rows } = await session.run<{ readonly last: number }>({
      text: `SELECT ${index}::float8 AS last FROM ${quoteIdentifier(table?.name ?? '')}
        WHERE partition = $1 AND ${index} > $2 AND ${index} <= $3
        ORDER BY ${index} OFFSET ${this.rowsMax - 1} LIMIT 1`,
      values: [partition, after, to],
    });
    return rows[0]?.last ?? to;
  }

  private async isEqual(session: SqlSession, earlier: string, range: IndexSpan): Promise<boolean> {
    const checksum = await this.find(session, earlier, range);
    const rebuilt = this.rebuilt.tables[0]?.name ?? '';
    return checksum !== null && checksum === (await this.find(session, rebuilt, range));
  }

  private async find(session: SqlSession, table: string, range: IndexSpan): Promise<string | null> {
    const key = `${table} ${range.partition} ${range.after}`;
    if (!this.checksums.has(key)) this.checksums.set(key, await this.hash(session, table, range));
    return this.checksums.get(key) ?? null;
  }

  /** Returns null if the table lacks a column of the rebuilt one, because another release built it. */
  private async hash(
    session: SqlSession,
    table: string,
    { partition, after, to }: IndexSpan,
  ): Promise<string | null> {
    const columns = this.rebuilt.tables[0]?.shape.columns.map(({ name }) => name) ?? [];
    const found = await session.run({
      text: 'SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = ANY($2)',
      values: [quoteIdentifier(table), columns],
    });
    if (found.rows.length < columns.length) return null;
    const names = columns.map(quoteIdentifier);
    // Each column has its own seed. The cells' hashes are hashed again, because the sum would
    // otherwise hardly change if two rows exchanged a value.
    const cells = names.map((name, at) => `coalesce(hashtextextended(${name}::text, ${at}), 0)`);
    const { rows } = await session.run<{ readonly checksum: string }>({
      text: `SELECT concat(count(*), ' ', sum(hashtextextended((${cells.join(' # ')})::text, 0))) AS checksum
        FROM ${quoteIdentifier(table)}
        WHERE partition = $1 AND ${names[0]} > $2 AND ${names[0]} <= $3`,
      values: [partition, after, to],
    });
    return rows[0]?.checksum ?? null;
  }
}

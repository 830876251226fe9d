/**
 * Finds the tables outside a model's schema that its handlers change. A job repeats such a write, and
 * compares only the model's tables, so nothing else would show it.
 *
 * The transaction's locks name those tables, also if a function or a view lies in between. PostgreSQL's
 * counters of changed rows would not do, because they include earlier transactions of the connection.
 */
import type { LoggerService } from '@nestjs/common';
import type { EntityManager } from 'typeorm';
import type { FeedTransaction } from './feed-checkpoints.js';
import type { ModelState } from './model-state.js';

const outsideTablesMax = 10;

const MAY_READ_LOCKS = `SELECT has_table_privilege('pg_catalog.pg_locks', 'SELECT')
  AND has_function_privilege('pg_catalog.pg_lock_status()', 'EXECUTE') AS "mayReadLocks"`;

const WRITTEN_TABLES = `SELECT DISTINCT format('%I.%I', nspname, relname) AS name
  FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_class c ON c.oid = l.relation
    JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE l.pid = pg_backend_pid() AND l.mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
    AND relkind IN ('r', 'p', 'f') AND relpersistence <> 't'
    AND relname NOT IN ('metad_state', 'metad_namespaces')
    AND nspname NOT IN ($1, 'pg_catalog')
  ORDER BY 1 LIMIT ${outsideTablesMax}`;

const unite = (...lists: (readonly string[] | undefined)[]): string[] =>
  [...new Set(lists.flatMap((list) => list ?? []))].slice(0, outsideTablesMax);

/** Watches the transactions of one feed. */
export class OutsideWrites {
  private mayReadLocks: boolean | null = null;
  /** The tables that this instance has named in its log. */
  private logged: readonly string[] = [];

  constructor(
    private readonly schema: string,
    private readonly title: string,
    private readonly logger: Pick<LoggerService, 'warn'>,
  ) {}

  /** Adds the outside tables that the transaction has changed to the feed's row. */
  async record(transaction: FeedTransaction): Promise<void> {
    const found = await this.findTables(transaction.manager);
    if (found.length === 0) return;
    const { row } = transaction;
    transaction.row = { ...row, outsideTables: unite(row.outsideTables, found) };
    const known = this.logged.length;
    this.logged = unite(this.logged, found);
    for (const table of this.logged.slice(known)) {
      this.logger.warn(
        `a handler of ${this.title} changes the table ${table}, which is outside the schema ${this.schema}. ` +
          'Every rebuild and verification repeats such a write, and neither compares that table. Make ' +
          'it an entity of the model and name it without a schema, or write it from a subscription',
      );
    }
  }

  private async findTables(manager: EntityManager): Promise<string[]> {
    this.mayReadLocks ??= (
      await manager.query<[{ mayReadLocks: boolean }]>(MAY_READ_LOCKS)
    )[0].mayReadLocks;
    if (!this.mayReadLocks) return [];
    const rows = await manager.query<{ name: string }[]>(WRITTEN_TABLES, [this.schema]);
    return rows.map(({ name }) => name);
  }
}

/** Returns the outside tables that have been changed since the latest rebuild began, if there are any. */
export function describeOutsideWrites({ model, live, build }: ModelState): {
  readonly outsideTables?: readonly string[];
} {
  const finished = model.outcomes.filter((outcome) => 'report' in outcome);
  const rebuiltAt = finished.findLastIndex(({ type }) => type === 'rebuild');
  const reported = finished.slice(Math.max(rebuiltAt, 0)).map(({ report }) => report.outsideTables);
  const outsideTables = unite(live.outsideTables, build.outsideTables, ...reported);
  return outsideTables.length === 0 ? {} : { outsideTables };
}

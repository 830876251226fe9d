/**
 * Finds the tables outside a model's schema that its handlers change. A job would repeat such a write, so
 * its transaction is rolled back and the job fails. The live tables write once, and only announce that.
 *
 * The transaction's locks name those tables, also if a function or a view lies in between. PostgreSQL's
 * counters of changed rows would not do, because they include earlier transactions of the connection.
 */
import type { LoggerService } from '@nestjs/common';
import type { EntityManager } from 'typeorm';
import type { FeedTransaction } from './feed-checkpoints.js';
import type { ModelState } from './model-state.js';
import { PARKED_TABLE } from './parking/parked-events.js';

const outsideTablesMax = 10;

const MAY_READ_LOCKS = `SELECT has_table_privilege('pg_catalog.pg_locks', 'SELECT')
  AND has_function_privilege('pg_catalog.pg_lock_status()', 'EXECUTE') AS "mayReadLocks"`;

const WRITTEN_TABLES = `SELECT DISTINCT format('%I.%I', nspname, relname) AS name
  FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_class c ON c.oid = l.relation
    JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE l.pid = pg_backend_pid() AND l.mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
    AND relkind IN ('r', 'p', 'f') AND relpersistence <> 't'
    AND relname NOT IN ('metad_state', 'metad_namespaces', '${PARKED_TABLE}')
    AND nspname NOT IN ($1, 'pg_catalog')
  ORDER BY 1 LIMIT ${outsideTablesMax}`;

const REMEDY =
  'Make the table an entity of the model and name it without a schema, or write it from a subscription';

const unite = (known: readonly string[] | undefined, found: readonly string[]): string[] =>
  [...new Set([...(known ?? []), ...found])].slice(0, outsideTablesMax);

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

  /** Returns why the transaction of a job must not commit, or null. */
  async findJobError(manager: EntityManager): Promise<string | null> {
    const found = await this.findTables(manager);
    if (found === null) {
      return (
        "the role of the model may not read pg_locks, so the job cannot check that a handler's SQL " +
        'writes only to the tables of the model. Grant SELECT on pg_locks and EXECUTE on pg_lock_status()'
      );
    }
    if (found.length === 0) return null;
    return (
      `a handler has written to ${found.join(', ')}, outside the schema ${this.schema}. The write was ` +
      `rolled back, because every job would repeat it. ${REMEDY}`
    );
  }

  /** Adds the outside tables that a transaction of the live tables has changed to their row. */
  async record(transaction: FeedTransaction): Promise<void> {
    const found = (await this.findTables(transaction.manager)) ?? [];
    if (found.length === 0) return;
    const { row } = transaction;
    transaction.row = { ...row, outsideTables: unite(row.outsideTables, found) };
    const known = this.logged.length;
    this.logged = unite(this.logged, found);
    for (const table of this.logged.slice(known)) {
      this.logger.warn(
        `a transaction of ${this.title} has changed the table ${table}, outside the schema ${this.schema}. ` +
          `Unless a trigger has done so, every rebuild and verification will fail. ${REMEDY}`,
      );
    }
  }

  /** Returns null if the role may not look. */
  private async findTables(manager: EntityManager): Promise<string[] | null> {
    this.mayReadLocks ??= (
      await manager.query<[{ mayReadLocks: boolean }]>(MAY_READ_LOCKS)
    )[0].mayReadLocks;
    if (!this.mayReadLocks) return null;
    const rows = await manager.query<{ name: string }[]>(WRITTEN_TABLES, [this.schema]);
    return rows.map(({ name }) => name);
  }
}

/** Returns the outside tables that have been changed with the live tables since their last rebuild, if any. */
export const describeOutsideWrites = ({
  live: { outsideTables },
}: ModelState): { readonly outsideTables?: readonly string[] } =>
  outsideTables === undefined ? {} : { outsideTables };

/**
 * Marks transactions with the node that runs them, so that another node can end them.
 *
 * A node that is frozen or cut off in the middle of a transaction keeps its locks. PostgreSQL's
 * timeouts do not bound that wait, because they do not end a session that waits for the rest of a
 * message or of the data of a COPY. The mark is a shared advisory lock. It blocks nothing, ends with
 * the transaction, and also identifies a transaction behind a pooler.
 */
import { createHash } from 'node:crypto';
import type { SqlStatement } from './sql-database.js';

/** Returns the two keys of an owner's advisory lock, as non-negative 32-bit integers. */
function lockKeysOf(schema: string, owner: string): readonly [number, number] {
  const hash = createHash('sha256').update(`${schema} ${owner}`).digest();
  return [hash.readUInt32BE(0) >>> 1, hash.readUInt32BE(4) >>> 1];
}

/** Returns the SQL that marks the current transaction. */
export const markTransactionSql = (schema: string, owner: string): string =>
  `SELECT pg_advisory_xact_lock_shared(${lockKeysOf(schema, owner).join(', ')})`;

/**
 * Returns the statement that ends those of the owner's transactions that have locked rows of a table
 * with `FOR UPDATE`, or have used the table otherwise and then waited `silentMs` for the owner. The
 * others are spared, because an owner that is merely slow still runs its jobs. A session whose
 * activity the caller may not see counts as silent.
 *
 * The statement finds the table without the search path, because a login role may lack the right to
 * use the schema.
 */
export const terminateTransactionsStatement = (
  schema: string,
  owner: string,
  table: string,
  silentMs: number,
): SqlStatement => ({
  text: `WITH locks AS (SELECT * FROM pg_locks
      WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database())),
    silent AS (SELECT pid FROM pg_stat_activity WHERE state_change IS NULL
      OR (wait_event_type = 'Client' AND state_change <= clock_timestamp() - $5 * interval '1 ms'))
    SELECT pg_terminate_backend(pid) FROM (
      SELECT pid FROM locks
        WHERE locktype = 'advisory' AND classid = $1 AND objid = $2 AND objsubid = 2
      INTERSECT SELECT pid FROM locks JOIN pg_class c ON c.oid = relation
        JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = $3 AND relname = $4
          AND (mode = 'RowShareLock' OR pid IN (SELECT pid FROM silent))) found`,
  values: [...lockKeysOf(schema, owner), schema, table, silentMs],
});

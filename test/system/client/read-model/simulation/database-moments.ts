// Takes the model's schemas back to an earlier moment, as a failover to a lagging standby does.
import type { Client } from 'pg';

const SCHEMAS = ['disks_v1', 'disks_v1_build'];
/** Every transaction that writes locks a row of the state first, so this waits for all of them. */
const LOCK = 'LOCK TABLE disks_v1.metad_state IN EXCLUSIVE MODE';
const TABLES = `SELECT nspname AS schema, array_remove(array_agg(relname::text), NULL) AS tables
  FROM pg_namespace n LEFT JOIN pg_class ON relnamespace = n.oid AND relkind = 'r'
  WHERE nspname = ANY($1) GROUP BY nspname`;

export const DROP_SCHEMAS = `DROP SCHEMA IF EXISTS ${SCHEMAS.join(', ')} CASCADE`;

const copyTable = (from: string, to: string): string =>
  `CREATE TABLE ${to} (LIKE ${from} INCLUDING ALL); INSERT INTO ${to} SELECT * FROM ${from}`;

let savedCount = 0;

/**
 * Copies the schemas, and returns the SQL that brings them back. `meanwhile` sees the same moment.
 * The copies are in the schema `moments`.
 */
export async function saveMoment(connection: Client, meanwhile: () => unknown): Promise<string> {
  const back = [DROP_SCHEMAS];
  await connection.query(`BEGIN; ${LOCK}; CREATE SCHEMA IF NOT EXISTS moments`);
  for (const { schema, tables } of (await connection.query(TABLES, [SCHEMAS])).rows) {
    back.push(`CREATE SCHEMA ${schema}`);
    for (const table of tables) {
      const copy = `moments.copy_${(savedCount += 1)}`;
      await connection.query(copyTable(`${schema}.${table}`, copy));
      back.push(copyTable(copy, `${schema}.${table}`));
    }
  }
  await meanwhile();
  await connection.query('COMMIT');
  return back.join('; ');
}

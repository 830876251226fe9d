import { createHash } from 'node:crypto';
import type { SqlDatabase } from '@metad/projection';

/**
 * Returns an identifier that is equal on all nodes that use the same schema, whichever address or
 * pooler they connect to. The server's identifier distinguishes copies of a dump, and the time at
 * which the cluster claimed the schema distinguishes servers that began as copies of one disk.
 *
 * Returns null if the statement fails, for example because the role may not call the function.
 * `metactl` then relies on the nodes' lists of peers.
 */
export async function readSchemaId(database: SqlDatabase): Promise<string | null> {
  const text = `SELECT system_identifier::text, current_database(), current_schema(),
    extract(epoch FROM since)::text AS since FROM pg_control_system(), schema_owner`;
  const result = await database.run({ text }).catch(() => null);
  if (result?.rows.length !== 1) return null;
  return createHash('sha256').update(JSON.stringify(result.rows)).digest('hex').slice(0, 16);
}

import { quoteIdentifier, type SqlSession } from '@metad/projection';
import type { UnversionedCopy } from '../erasure/unversioned-copies.js';
import { movedSchemaName } from './first-release-schema.js';

/** The SQL expressions for a record's kind and key in each table of release 0.1. */
const RECORD_COLUMNS = new Map([
  ['tenant', { kind: `'tenant'`, key: 'tenant_id' }],
  ['resource', { kind: `'resource'`, key: `tenant_id || '/' || resource_id` }],
  ['service_instance', { kind: `'instance'`, key: `service || '/' || instance_id` }],
  ['shard', { kind: `'shard-map'`, key: 'map' }],
  ['route', { kind: `'routing-table'`, key: 'table_name' }],
  ['history', { kind: 'kind', key: 'record_key' }],
  ['projection_dead_letter', { kind: 'kind', key: 'record_key' }],
]);

/** Lists the tables with records that `replaceFirstReleaseSchema` has moved out of `schema`. */
export async function findFirstReleaseCopies(
  session: SqlSession,
  schema: string,
): Promise<readonly UnversionedCopy[]> {
  const { rows } = await session.run<{ schemaname: string; tablename: string; number: string }>({
    text: `SELECT schemaname, tablename,
        coalesce(substring(schemaname FROM '_first_release_([0-9]+)$'), '1') AS number
      FROM pg_tables WHERE schemaname ~ '_first_release(_[0-9]+)?$' ORDER BY 1, 2`,
  });
  return rows.flatMap(({ schemaname, tablename, number }) => {
    const columns = RECORD_COLUMNS.get(tablename.replace(/_v\d+$/, ''));
    if (!columns || schemaname !== movedSchemaName(schema, Number(number))) return [];
    return { table: `${quoteIdentifier(schemaname)}.${quoteIdentifier(tablename)}`, ...columns };
  });
}

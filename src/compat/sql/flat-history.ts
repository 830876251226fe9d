import type { ProjectionTableDefinition } from '@metad/projection';
import { DATA_WITHOUT_ORIGIN_SQL } from '../../projection/history/stored-origin.js';
import type { TableExtension } from './extended-projection.js';

/**
 * The SQL expression for a record's id in release 0.1, where a resource's id did not include
 * the tenant. The history table has an index on this expression.
 */
const SHORT_ID = `(CASE kind WHEN 'resource'
  THEN substr(record_id, strpos(record_id, '/') + 1) ELSE record_id END)`;

/**
 * Returns the SQL expression for a resource's JSON document with the field `type` renamed to
 * `kind`. `fields` lists further names and values, of which the null values are left out.
 */
const flatResource = (document: string, fields = ''): string =>
  `((${document}::jsonb - 'type') ||
    jsonb_strip_nulls(jsonb_build_object('kind', ${document} -> 'type'${fields})))::json`;

const VIEW_COLUMNS = `kind namespace record_id record_key valid_from_index step valid_from type
  version fence created_at data record command command_id actor reason partition valid_to_index
  valid_to`.split(/\s+/);

/**
 * Returns the SELECT of release 0.1's `history` view. The window is partitioned by both forms
 * of the id, so that PostgreSQL can use an index for a condition on either form.
 */
const historyView = (table: string, eventData: string): string => `
  SELECT kind, namespace, ${SHORT_ID} AS record_id, record_id AS record_key, valid_from_index, step,
    to_timestamp(valid_from / 1000.0) AS valid_from, type,
    CASE WHEN record IS NOT NULL THEN version END AS version, fence,
    to_timestamp(created_at / 1000.0) AS created_at,
    CASE kind WHEN 'resource' THEN ${flatResource(eventData)} ELSE ${eventData} END AS data,
    CASE kind WHEN 'resource'
      THEN ${flatResource('record', `, 'owner', owner, 'ttlMs', owner_ttl_ms`)}
      ELSE record END AS record,
    command, command_id, actor, reason, partition,
    lead(valid_from_index) OVER changes AS valid_to_index,
    to_timestamp(lead(valid_from) OVER changes / 1000.0) AS valid_to
  FROM ${table}
  WINDOW changes AS (PARTITION BY kind, namespace, record_id, ${SHORT_ID}
    ORDER BY valid_from_index, step)`;

/** Returns the `history` view. `data` is the SQL expression for the stored data of the event. */
const flatView = (
  { view }: ProjectionTableDefinition,
  data: string,
): NonNullable<ProjectionTableDefinition['view']> => ({
  select: (table) => historyView(table, `coalesce(${data}, record)`),
  columns: { names: VIEW_COLUMNS, computed: [] },
  about: {
    ...view?.about,
    record_id: 'Record id; for a resource, the resource id without the tenant',
    record_key: 'Record key, unique within its kind and namespace',
    version: 'Version of the record after the change; null if the record was removed',
  },
});

/**
 * Gives the `history` view the columns and values of release 0.1. The `change` view, which
 * metad's own queries read, is the same in both forms.
 */
export const FLAT_HISTORY: TableExtension = {
  column: {
    name: 'owner_ttl_ms',
    type: 'bigint',
    optional: true,
    about: 'Time to live of the ownership in milliseconds',
    cell: ({ ownership }) => ownership?.lease?.ttlMs ?? null,
  },
  table: ({ wideViews, ...table }) => ({
    ...table,
    indexes: [...(table.indexes ?? []), [SHORT_ID]],
    view: flatView(table, 'data'),
    ...(wideViews && {
      wideViews: {
        ...wideViews,
        replaces: { ...wideViews.replaces, view: flatView(table, DATA_WITHOUT_ORIGIN_SQL) },
      },
    }),
  }),
};

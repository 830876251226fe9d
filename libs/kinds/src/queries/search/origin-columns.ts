import type { QueryResultItem, SqlRow } from '../query-definition.js';
import { copyNonNullColumns } from '../record-columns.js';

/** The fields of a change's origin, each with its column in the view `change`. */
export const ORIGIN_FIELDS = [
  ['intent', 'intent'],
  ['cause', 'cause'],
  ['correlationId', 'correlation_id'],
  ['causationId', 'causation_id'],
] as const;

export const ORIGIN_COLUMN_NAMES = ORIGIN_FIELDS.map(([, column]) => column);

/**
 * A `FROM` item with the rows of the view `change` and their origins. Below feature level 10, the view
 * lacks the columns of the origin, and their names then resolve to the nulls of the outer query. One
 * statement thus works before and after the view gains them, and has the plan of the view itself.
 */
export const CHANGES_WITH_ORIGINS = `(SELECT shown.*
  FROM (SELECT NULL::json AS intent, NULL::text AS cause, NULL::text AS correlation_id,
      NULL::text AS causation_id) absent,
    LATERAL (SELECT changed_at, kind, namespace, record_id, type, version, owner, fence, owned_until,
      expires_at, created_at, data, record, command, command_id, actor, proved_by, reason, partition,
      index, step, ${ORIGIN_COLUMN_NAMES.join(', ')} FROM change) shown)`;

/** Adds the origin in a row of `CHANGES_WITH_ORIGINS` to an item. */
export const withOrigin = (item: Record<string, unknown>, row: SqlRow): QueryResultItem =>
  copyNonNullColumns(item, row, ORIGIN_FIELDS);

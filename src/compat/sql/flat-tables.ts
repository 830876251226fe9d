/**
 * The SQL views of release 0.1, for `METAD_FORM=flat`.
 *
 * The views are part of the table definitions, so the projection engine redirects them whenever it
 * switches to rebuilt tables. For the same reason, changing the form rebuilds these tables.
 */
import {
  quoteIdentifier,
  SQL_JOIN_TO_MAKE_VIEW_READ_ONLY,
  type Column,
  type ProjectionDefinition,
  type ProjectionTableDefinition,
} from '@metad/projection';
import { extendProjection, type TableExtension } from './extended-projection.js';
import { FLAT_HISTORY } from './flat-history.js';
import { FLAT_WAIT_FOR } from './flat-wait-for.js';

/** A column that a view computes, and that the view's table does not have. */
interface ComputedColumn extends Column {
  readonly select: string;
}

const NO_FENCE: ComputedColumn = {
  name: 'fence',
  type: 'bigint',
  about: 'Always null, because records of this kind have no owner',
  select: 'NULL::bigint',
};

const RESOURCE_KIND: ComputedColumn = {
  name: 'kind',
  type: 'text',
  about: 'Same as the type column',
  select: 'type',
  past: `c.record ->> 'type'`,
};

const RECORD_COLUMNS = 'version fence created_at updated_at index partition';

/**
 * Defines a view that starts with release 0.1's columns in their original order, followed by
 * the table's other columns. metad's own queries need those other columns.
 */
function viewStartingWith(
  table: ProjectionTableDefinition,
  firstColumns: string,
  computed: ComputedColumn,
): NonNullable<ProjectionTableDefinition['view']> {
  const available: readonly Column[] = [...table.columns, computed];
  const names = [...new Set([...firstColumns.split(' '), ...available.map(({ name }) => name)])];
  const selected = names.map((name) =>
    name === computed.name ? `${computed.select} AS ${name}` : quoteIdentifier(name),
  );
  return {
    select: (from) =>
      `SELECT ${selected.join(', ')} FROM ${from}, ${SQL_JOIN_TO_MAKE_VIEW_READ_ONLY}`,
    about: { [computed.name]: computed.about ?? '' },
    columns: { names, computed: [computed] },
  };
}

const FLAT_TENANT: TableExtension = {
  table: (table) => ({
    ...table,
    view: viewStartingWith(
      table,
      `namespace tenant_id cell node tier labels ${RECORD_COLUMNS}`,
      NO_FENCE,
    ),
  }),
};

const FLAT_RESOURCE: TableExtension = {
  column: {
    name: 'ttl_ms',
    type: 'bigint',
    optional: true,
    about: 'Time to live of the ownership in milliseconds; always null in resource_as_of',
    past: 'NULL::bigint',
    cell: ({ ownership }) => ownership?.lease?.ttlMs ?? null,
  },
  table: (table) => ({
    ...table,
    // Release 0.1 sorts resources by resource id, whereas the primary key starts with the
    // tenant id.
    indexes: [[], ['node'], ['type'], ['owner']].map((filter) => [
      ...filter,
      'namespace',
      'resource_id',
    ]),
    view: viewStartingWith(
      table,
      `namespace resource_id tenant_id node kind owner ttl_ms labels ${RECORD_COLUMNS}`,
      RESOURCE_KIND,
    ),
  }),
};

const SELECT_SERVICE_INSTANCES = `SELECT namespace, service, instance_id, address, port::integer AS port, zone, tags, metadata,
      ttl_ms, version, NULL::bigint AS fence, created_at, updated_at, index, partition
    FROM instance`;

/**
 * Creates the view `service_instance`, unless a declared kind has a view of that name. The view
 * reads the view `instance` instead of a table, so a switch to rebuilt tables need not replace it.
 */
const SERVICE_INSTANCE_VIEW = `DO $flat$ BEGIN
  IF to_regclass('service_instance') IS NOT NULL THEN RETURN; END IF;
  CREATE VIEW service_instance AS
    ${SELECT_SERVICE_INSTANCES};
  COMMENT ON VIEW service_instance IS 'The view instance, with the columns of the first release';
END $flat$`;

const FLAT_INSTANCE: TableExtension = {
  table: (table) => ({
    ...table,
    further: () => [SERVICE_INSTANCE_VIEW, FLAT_WAIT_FOR],
    furtherViews: [{ name: 'service_instance', select: () => SELECT_SERVICE_INSTANCES }],
  }),
};

const EXTENSIONS = new Map([
  ['tenant', FLAT_TENANT],
  ['resource', FLAT_RESOURCE],
  ['instance', FLAT_INSTANCE],
  ['history', FLAT_HISTORY],
]);

/** Gives the built-in projections the views of release 0.1. Other projections are unchanged. */
export const withFlatViews = (
  definitions: readonly ProjectionDefinition[],
): readonly ProjectionDefinition[] =>
  definitions.map((definition) => {
    const extension = EXTENSIONS.get(definition.name);
    return extension ? extendProjection(definition, extension) : definition;
  });

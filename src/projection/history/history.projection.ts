import { EventsHandler } from '@nestjs/cqrs';
import { CommittedEvent, isJsonEqual, type StoredRecord } from '@metad/eventsourcing';
import { canonicalJson } from '@metad/foundation';
import {
  Projection,
  SQL_JOIN_TO_MAKE_VIEW_READ_ONLY,
  type ColumnType,
  type ProjectionHandler,
  type Row,
  type RowSink,
  type ProjectionTableDefinition,
} from '@metad/projection';
import { LEASE_EXPIRY_COLUMN, OWNER_COLUMNS } from '@metad/kinds';
import { HISTORY_START_EVENT_TYPE, toRecordMetadataColumn } from '@metad/kinds/queries';
import {
  DATA_WITHOUT_ORIGIN_SQL,
  encodeDataCell,
  isCellWithOrigin,
  ORIGIN_COLUMNS,
  ORIGIN_LEVEL,
} from './stored-origin.js';

/**
 * The SQL expression that converts the time of a change to a timestamp. It has an expression index,
 * which PostgreSQL uses only if a query contains exactly this expression.
 */
export const CHANGED_AT = 'to_timestamp(valid_from / 1000.0::float8)';

/** The parts in which the views below `ORIGIN_LEVEL` and the wide views differ. */
interface ViewForm {
  /** The SQL expression for the stored data of the event. */
  readonly data: string;
  readonly lastColumns: typeof ORIGIN_COLUMNS;
}

const NARROW: ViewForm = { data: 'data', lastColumns: [] };
const WIDE: ViewForm = { data: DATA_WITHOUT_ORIGIN_SQL, lastColumns: ORIGIN_COLUMNS };

const selectLastColumns = ({ lastColumns }: ViewForm): string =>
  lastColumns.map(({ name, sql }) => `, ${sql} AS ${name}`).join('');

const describeLastColumns = ({ lastColumns }: ViewForm): Record<string, string> =>
  Object.fromEntries(lastColumns.map(({ name, about }) => [name, about]));

/**
 * Returns the part of the SELECT list that the SQL views `history` and `change` have in common. It converts
 * stored milliseconds to timestamps. To save space, the `data` column is stored as null when it
 * equals `record`, so the views fall back to `record`.
 */
const sharedViewColumns = ({
  data,
}: ViewForm): string => `type, version, owner, fence, to_timestamp(owned_until / 1000.0) AS owned_until,
    to_timestamp(expires_at / 1000.0) AS expires_at,
    to_timestamp(created_at / 1000.0) AS created_at, coalesce(${data}, record) AS data, record,
    command, command_id, actor, proved_by, reason, partition`;

/**
 * Returns the SELECT of the `history` view. A record's changes are ordered by log index rather than
 * by time, because the timestamps of log entries can go backward.
 */
const historyView = (table: string, form: ViewForm): string => `
  SELECT kind, namespace, record_id, valid_from_index, step, ${CHANGED_AT} AS valid_from, ${sharedViewColumns(form)},
    lead(valid_from_index) OVER record AS valid_to_index,
    to_timestamp(lead(valid_from) OVER record / 1000.0) AS valid_to${selectLastColumns(form)}
  FROM ${table}
  WINDOW record AS (PARTITION BY kind, namespace, record_id ORDER BY valid_from_index, step)`;

/** Returns the SELECT of the `change` view. Editing its narrow form, even its spaces, forces a rebuild. */
const selectChanges = (table: string, form: ViewForm): string =>
  `SELECT ${CHANGED_AT} AS changed_at, kind, namespace, record_id, ${sharedViewColumns(form)},
      valid_from_index AS index, step,
      format('m1.%s.%s.%s',
        (SELECT min(incarnation) FROM checkpoint WHERE projection = 'history'),
        partition, valid_from_index) AS position${selectLastColumns(form)}
    FROM ${table}, ${SQL_JOIN_TO_MAKE_VIEW_READ_ONLY}`;

/**
 * Returns the statements that create the `change` view and the `record_as_of` function. The view
 * lists all changes. Unlike the `history` view it uses no window function, so PostgreSQL can use
 * indexes for any filter. The function returns each record's last change up to a given time; the
 * `_as_of` functions of the other tables call it.
 */
const changeView = (table: string, schema: string, form: ViewForm): readonly string[] => [
  `CREATE OR REPLACE VIEW change AS
    ${selectChanges(table, form)}`,
  ...Object.entries({ ...CHANGE_ABOUT, ...describeLastColumns(form) }).map(
    ([column, about]) => `COMMENT ON COLUMN change.${column} IS '${about}'`,
  ),
  `COMMENT ON VIEW change IS 'Every change as it was appended: who, when, what'`,
  recordAsOfFunction(schema),
];

/** Returns the statement that creates `record_as_of`. `check` is appended to its WHERE clause. */
const recordAsOfFunction = (schema: string, check = ''): string =>
  `CREATE OR REPLACE FUNCTION record_as_of(kind text, at timestamptz) RETURNS SETOF change
    LANGUAGE sql STABLE PARALLEL SAFE AS $as_of$
      SELECT DISTINCT ON (c.namespace, c.record_id) c.* FROM ${schema}.change c
      WHERE c.kind = $1 AND c.changed_at <= $2${check}
      ORDER BY c.namespace DESC, c.record_id DESC, c.index DESC, c.step DESC $as_of$`;

/**
 * Makes `record_as_of` raise an error for a time before the horizon and for a kind without history.
 * The check refers to no column, so PostgreSQL runs it once and still inlines the function.
 * `changeView` omits the check, because a change to its statements would force a rebuild.
 */
const checkedFunctions = (schema: string): readonly string[] => [
  recordAsOfFunction(schema, ` AND ${schema}.require_history($1, $2)`),
];

/**
 * Column comments of the `change` view. They are part of the statements that `serializeTableDefinitions`
 * compares, so editing them makes every node rebuild its history table.
 */
const CHANGE_ABOUT = {
  changed_at: 'Log time of the change',
  data: 'The event',
  record: 'After the change; null when it is gone',
  actor: 'What the caller calls itself; null for what the cluster did by itself',
  proved_by: 'Who the caller was proved to be; null where nothing is proved',
  index: 'Log index of the change, which orders those of a partition',
  position: 'Of the write, as in replies',
};

const viewsOf = (
  form: ViewForm,
): Pick<ProjectionTableDefinition, 'view' | 'further' | 'furtherViews'> => ({
  view: {
    select: (table) => historyView(table, form),
    about: {
      valid_from: 'Time of the change, as recorded in the Raft log',
      created_at: 'Creation time of the record, as recorded in the Raft log',
      data: 'Data of the event',
      valid_to_index: 'Log index of the next change to the record; null if there is none yet',
      valid_to: 'Time of the next change to the record; null if there is none yet',
      ...describeLastColumns(form),
    },
  },
  further: (table, schema) => changeView(table, schema, form),
  furtherViews: [
    {
      name: 'change',
      select: (table) => selectChanges(table, form),
      function: 'record_as_of(text, timestamptz)',
    },
  ],
});

const optional = true;

/**
 * The history table's columns for a record's owner and for the times at which its ownership and the
 * record itself expire.
 */
const OWNERSHIP_COLUMNS = [...OWNER_COLUMNS, LEASE_EXPIRY_COLUMN].map(toRecordMetadataColumn);
const asNumber = (type: ColumnType): ColumnType => (type === 'timestamp' ? 'bigint' : type);

const HISTORY_TABLE: ProjectionTableDefinition = {
  name: 'history',
  about: 'Every change of every record, with its cause',
  // The primary key includes the record's identity, because several rows loaded from a snapshot can
  // have the same log index and step number.
  keyColumns: 5,
  filters: [],
  indexes: [
    ['kind', 'namespace', 'record_id', 'valid_from_index', 'step'],
    [CHANGED_AT],
    ['actor', CHANGED_AT],
    ['command_id'],
  ],
  writes: 'append',
  columns: [
    { name: 'valid_from_index', type: 'bigint', about: 'Log index of the change' },
    { name: 'step', type: 'integer', about: 'Order of the change within its log entry' },
    { name: 'kind', type: 'text', about: 'Kind of the record' },
    { name: 'namespace', type: 'text' },
    { name: 'record_id', type: 'text', about: 'Record id, unique within its kind and namespace' },
    { name: 'valid_from', type: 'bigint', about: 'Time of the change, in ms since the epoch' },
    { name: 'type', type: 'text', about: 'Name of the event' },
    { name: 'version', type: 'bigint', about: 'Version of the record after the change or removal' },
    ...OWNERSHIP_COLUMNS.map((column) => ({ ...column, type: asNumber(column.type) })),
    {
      name: 'created_at',
      type: 'bigint',
      optional,
      about: 'Creation time of the record, in ms since the epoch',
    },
    {
      name: 'data',
      type: 'json',
      optional,
      about: 'Data of the event; null if it equals the record column',
    },
    {
      name: 'record',
      type: 'json',
      optional,
      about: 'The record after the change; null if the record was removed',
    },
    {
      name: 'command',
      type: 'text',
      optional,
      about: 'Name of the command; null if the cluster itself made the change',
    },
    { name: 'command_id', type: 'text', optional },
    {
      name: 'actor',
      type: 'text',
      optional,
      about: 'Name that the caller gave for itself (not verified)',
    },
    { name: 'proved_by', type: 'text', optional, about: 'Authenticated identity of the caller' },
    { name: 'reason', type: 'text', optional, about: 'Reason given for the change' },
  ],
  ...viewsOf(NARROW),
  functions: checkedFunctions,
  wideViews: {
    replaces: viewsOf(WIDE),
    column: 'intent',
    isNeededFor: (row) => isCellWithOrigin(row[DATA_POSITION]),
    privilegeHint: `run the output of \`metad schema print --upgrade --level ${ORIGIN_LEVEL}\` as the schema's owner`,
  },
};

const DATA_POSITION: number = HISTORY_TABLE.columns.findIndex(({ name }) => name === 'data');

/**
 * The projection that stores every change of every record, with the command and actor that caused
 * it. A complete rebuild needs the archived log, because snapshots contain no past changes.
 */
@Projection({ name: 'history', tables: [HISTORY_TABLE] })
@EventsHandler(CommittedEvent)
export class HistoryProjection implements ProjectionHandler {
  handle(event: CommittedEvent, rows: RowSink): void {
    if (!event.hasNoHistory) rows.append(HISTORY_TABLE, rowOf(event));
  }

  /**
   * Adds a record's first history row, holding its state in the snapshot, when the history table is
   * rebuilt from a snapshot.
   */
  beginWith(record: StoredRecord, rows: RowSink): void {
    if (record.hasNoHistory) return;
    const { kind, namespace, key: id, version, index, updatedAt: time } = record;
    const begins = {
      type: HISTORY_START_EVENT_TYPE,
      data: {},
      after: record,
      step: 0,
      ...NO_CAUSE,
    };
    rows.append(HISTORY_TABLE, rowOf({ kind, namespace, id, version, index, time, ...begins }));
  }
}

const NO_CAUSE = { command: null, commandId: null, actor: null, provedBy: null, reason: null };

function rowOf(event: Omit<CommittedEvent, 'before' | 'partition'>): Row {
  const { index, step, kind, namespace, id, time, type, version, data, after } = event;
  return [
    index,
    step,
    kind,
    namespace,
    id,
    time,
    type,
    version,
    ...OWNERSHIP_COLUMNS.map((column) => (after ? column.cell(after) : null)),
    after ? after.createdAt : null,
    encodeDataCell(
      after && isJsonEqual(data, after.value) ? null : canonicalJson(data),
      event.origin,
    ),
    after ? canonicalJson(after.value) : null,
    event.command,
    event.commandId,
    event.actor,
    event.provedBy,
    event.reason,
  ];
}

import type { StoredRecord, Value } from '@metad/eventsourcing';
import type { z } from 'zod';

/** A result row from the PostgreSQL driver, keyed by column name. */
export type SqlRow = Readonly<Record<string, unknown>>;

export type QueryResultItem = Readonly<Record<string, unknown>>;

/**
 * Returns the key that is hashed to find the one partition that can answer a query, or null if the
 * query spans several partitions. A null `namespace` means all namespaces.
 */
export type PartitionKey<P> = (namespace: string | null, params: P) => string | null;

/** A query that reads one record from memory by its key. */
export interface RecordQuery<P = never, V extends Value = Value> {
  readonly mode: 'record';
  readonly name: string;
  readonly params: z.ZodType<P>;
  readonly kind: string;
  readonly partitionKey: PartitionKey<P>;
  key(params: P): string;
  /** Derives the result from the record, such as the shard for a key. Null means not found. */
  answer?(record: StoredRecord<V>, params: P): QueryResultItem | null;
}

/** Adds a value to the statement and returns its placeholder. */
export type BindSqlParameter = (value: unknown) => string;

/** Builds the SQL condition for one query parameter. Values must be passed only through `bind`. */
export type SqlFilter = (value: never, bind: BindSqlParameter) => string;

/** A query that returns the rows of an SQL view in pages. */
export interface ListQuery<P = never> {
  readonly mode: 'list';
  readonly name: string;
  readonly params: z.ZodType<P>;
  /** Finds the single partition that holds the rows. If omitted, they may be in any partition. */
  readonly partitionKey?: PartitionKey<P>;
  /** Name of the projection whose checkpoint determines how fresh the rows are. */
  readonly projection: string;
  /** The SQL `FROM` item: a view name, or a subquery with an alias. */
  readonly from: string | ((params: P, bind: BindSqlParameter) => string);
  readonly columns: string;
  /** Columns that order the pages. Together they must be unique. */
  readonly order: readonly string[];
  /** True to sort in descending order. */
  readonly isReversed?: boolean;
  /** Maximum absolute value of each integer sort column. All other sort columns hold text. */
  readonly integers?: Readonly<Record<string, number>>;
  /** The SQL filter for each query parameter. */
  readonly filters: { readonly [K in keyof P]-?: SqlFilter };
  /**
   * Names of the parameters that may contain a log position. The server checks that such a position
   * belongs to the cluster's current incarnation, an id that changes at every restore.
   */
  readonly moments?: readonly (keyof P & string)[];
  toItem(row: SqlRow, params: P): QueryResultItem;
}

/**
 * A query that delegates to one of several list queries. Its parameters, such as the record kind,
 * determine which list query runs.
 */
export interface DispatchingQuery<P = never> {
  readonly mode: 'chosen';
  readonly name: string;
  readonly params: z.ZodType<P>;
  choose(params: P, namespace: string): ListQuery;
}

/** A query that looks up the stored result of an earlier command by its command id. */
export interface CommandOutcomeQuery {
  readonly mode: 'outcome';
  readonly name: string;
  readonly params: z.ZodType<{ readonly commandId: string; readonly key: string }>;
}

/** A query that returns a single row from SQL. */
export interface RowQuery<P = never> extends Omit<ListQuery<P>, 'mode'> {
  readonly mode: 'row';
}

/** A query that returns events instead of records. Its handler is registered by another module. */
interface EventsQuery {
  readonly mode: 'events';
  readonly name: string;
  readonly params: z.ZodType;
}

export type QueryDefinition =
  RecordQuery | ListQuery | DispatchingQuery | RowQuery | CommandOutcomeQuery | EventsQuery;

/** Type-checks a record query, then erases its parameter type so that it fits in the catalog. */
export const recordQuery = <P, V extends Value>(query: Omit<RecordQuery<P, V>, 'mode'>) =>
  ({ mode: 'record', ...query }) as unknown as RecordQuery;
export const listQuery = <P>(query: Omit<ListQuery<P>, 'mode'>) =>
  ({ mode: 'list', ...query }) as unknown as ListQuery;
export const dispatchingQuery = <P>(query: Omit<DispatchingQuery<P>, 'mode'>) =>
  ({ mode: 'chosen', ...query }) as unknown as DispatchingQuery;
export const rowQuery = <P>(query: Omit<ListQuery<P>, 'mode'>) =>
  ({ mode: 'row', ...query }) as unknown as RowQuery;

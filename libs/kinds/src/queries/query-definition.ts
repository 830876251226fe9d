import type { StoredRecord, Value } from '@metad/eventsourcing';
import type { z } from 'zod';

/** A row as the driver gives it: the columns that a query names. */
export type SqlRow = Readonly<Record<string, unknown>>;

export type Item = Readonly<Record<string, unknown>>;

/**
 * What is hashed to find the only partition that can hold what is asked for; null where there are
 * several. `namespace` is null for all of them.
 */
export type PartitionKey<P> = (namespace: string | null, params: P) => string | null;

/** One record by its key, from memory. */
export interface RecordQuery<P = never, V extends Value = Value> {
  readonly mode: 'record';
  readonly name: string;
  readonly params: z.ZodType<P>;
  readonly kind: string;
  readonly partitionKey: PartitionKey<P>;
  key(params: P): string;
  /** Makes something else of the record than its body: the shard of a key. Null: not found. */
  answer?(record: StoredRecord<V>, params: P): Item | null;
}

/** Adds a value to the statement and returns its placeholder. */
export type Bind = (value: unknown) => string;

/** The condition of one parameter, in SQL. Values come in through `bind` alone. */
export type Filter = (value: never, bind: Bind) => string;

/** Rows of a view, in pages. */
export interface ListQuery<P = never> {
  readonly mode: 'list';
  readonly name: string;
  readonly params: z.ZodType<P>;
  /** Left out, rows can be of any partition. */
  readonly partitionKey?: PartitionKey<P>;
  /** Whose checkpoint tells how fresh the rows are. */
  readonly projection: string;
  /** A view of the schema, or a subquery with an alias. */
  readonly from: string | ((params: P, bind: Bind) => string);
  readonly columns: string;
  /** Columns by which pages are ordered; together unique. */
  readonly order: readonly string[];
  /** The last comes first. */
  readonly isReversed?: boolean;
  /** How far from 0 those of them are at most that hold integers; the others hold text. */
  readonly integers?: Readonly<Record<string, number>>;
  /** One for every parameter. */
  readonly filters: { readonly [K in keyof P]-?: Filter };
  /** Parameters that can be a position, which must then be of the present history. */
  readonly moments?: readonly (keyof P & string)[];
  toItem(row: SqlRow, params: P): Item;
}

/** A list that is another one for each kind: which one, the parameters say. */
export interface ChosenQuery<P = never> {
  readonly mode: 'chosen';
  readonly name: string;
  readonly params: z.ZodType<P>;
  choose(params: P, namespace: string): ListQuery;
}

/** What became of a command. */
export interface OutcomeQuery {
  readonly mode: 'outcome';
  readonly name: string;
  readonly params: z.ZodType<{ readonly commandId: string; readonly key: string }>;
}

/** The one row that answers, from SQL. */
export interface RowQuery<P = never> extends Omit<ListQuery<P>, 'mode'> {
  readonly mode: 'row';
}

/** Events instead of records: another stage answers, which registers with the query's entry. */
interface EventsQuery {
  readonly mode: 'events';
  readonly name: string;
  readonly params: z.ZodType;
}

export type QueryDefinition =
  RecordQuery | ListQuery | ChosenQuery | RowQuery | OutcomeQuery | EventsQuery;

/** Keeps the types of one definition together while forgetting its parameters' type. */
export const recordQuery = <P, V extends Value>(query: Omit<RecordQuery<P, V>, 'mode'>) =>
  ({ mode: 'record', ...query }) as unknown as RecordQuery;
export const listQuery = <P>(query: Omit<ListQuery<P>, 'mode'>) =>
  ({ mode: 'list', ...query }) as unknown as ListQuery;
export const chosenQuery = <P>(query: Omit<ChosenQuery<P>, 'mode'>) =>
  ({ mode: 'chosen', ...query }) as unknown as ChosenQuery;
export const rowQuery = <P>(query: Omit<ListQuery<P>, 'mode'>) =>
  ({ mode: 'row', ...query }) as unknown as RowQuery;

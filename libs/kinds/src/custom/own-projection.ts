import type { DECLARATIONS, RecordDataOf, RoutingTableData, ShardMapData } from '../index.js';
import type { OwnKind, RecordOf } from './own-kind.js';

type Fields = NonNullable<OwnKind['fields']>;
type BuiltIn = (typeof DECLARATIONS)[number];

/** A kind of the application, or the name of one that every cluster has. */
export type SeenKind = OwnKind | BuiltIn['kind'];

interface Coded {
  readonly 'shard-map': ShardMapData;
  readonly 'routing-table': RoutingTableData;
}
type DataOf<K> = K extends OwnKind
  ? RecordOf<K>
  : K extends keyof Coded
    ? Coded[K]
    : RecordDataOf<Extract<BuiltIn, { readonly kind: K }>>;

/** A record as a projection sees it; of several kinds, `kind` tells them apart. */
export type SeenRecord<K = string> = K extends K
  ? {
      readonly kind: K extends OwnKind ? K['kind'] : K;
      readonly namespace: string;
      readonly id: string;
      readonly owner: string | undefined;
      readonly createdAt: string;
      readonly data: DataOf<K>;
    }
  : never;

/** Fields that are declared as those of records are, and no key beside them. */
type CellsOf<F extends Fields> = Omit<
  RecordOf<{ readonly kind: ''; readonly about: ''; readonly key: ['']; readonly fields: F }>,
  ''
>;

type RowOf<F extends Fields, S> = CellsOf<F> & { readonly [N in keyof S]: number };

/**
 * A table of an application's own, kept in the transaction of the checkpoint, rebuilt and verified
 * like those of the kinds. It has one of:
 *
 * - `sums`: rows of the same key are added up, whichever records they come from. The view shows the
 *   key, each sum, and `records`: how many records gave something to the row.
 * - `columns`: each record has rows of its own, which begin with its namespace and id.
 */
export interface OwnProjection<
  Of extends readonly SeenKind[] = readonly SeenKind[],
  K extends Fields = Fields,
  S extends Readonly<Record<string, string>> = Readonly<Record<string, string>>,
  C extends Fields = Fields,
> {
  /** Of the view in SQL, and wherever projections are named. */
  readonly name: string;
  readonly about: string;
  /** Raise it with every change of `from`: the table is then built anew. */
  readonly version: number;
  readonly of: Of;
  /** What tells rows apart: of one record, where there are `columns`. */
  readonly key?: K;
  /** Whole numbers, each with what it says. */
  readonly sums?: S;
  readonly columns?: C;
  /** Columns that rows are searched by, alone or together. */
  readonly indexes?: readonly (string | readonly string[])[];
  /**
   * The rows of a record as it stands. Pure and synchronous: what it gave before a change is taken
   * away, and what it gives afterwards is added.
   */
  readonly from: (record: SeenRecord<Of[number]>) => readonly NoInfer<RowOf<K & C, S>>[];
}

/** Keeps the exact text of a projection, from which the types of records and rows are derived. */
export const defineProjection = <
  const Of extends readonly SeenKind[],
  const K extends Fields = Record<never, never>,
  const S extends Readonly<Record<string, string>> = Record<never, never>,
  const C extends Fields = Record<never, never>,
>(
  projection: OwnProjection<Of, K, S, C>,
): OwnProjection<Of, K, S, C> => projection;

/** Any projection. */
export interface AnyProjection extends Omit<OwnProjection, 'of' | 'from'> {
  readonly of: readonly SeenKind[];
  readonly from: (record: never) => readonly object[];
}

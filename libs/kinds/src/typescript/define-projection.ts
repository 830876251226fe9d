import type {
  BUILT_IN_DECLARATIONS,
  RecordDataOf,
  RoutingTableData,
  ShardMapData,
} from '../index.js';
import type { CustomKind, RecordOf } from './define-kind.js';

type Fields = NonNullable<CustomKind['fields']>;
type BuiltIn = (typeof BUILT_IN_DECLARATIONS)[number];

/** A kind that a custom projection reads: a TypeScript kind, or the name of a built-in kind. */
export type ProjectionSourceKind = CustomKind | BuiltIn['kind'];

interface Coded {
  readonly 'shard-map': ShardMapData;
  readonly 'routing-table': RoutingTableData;
}
type DataOf<K> = K extends CustomKind
  ? RecordOf<K>
  : K extends keyof Coded
    ? Coded[K]
    : RecordDataOf<Extract<BuiltIn, { readonly kind: K }>>;

/** A record as it is passed to a custom projection. Use `kind` to distinguish several kinds. */
export type ProjectedRecord<K = string> = K extends K
  ? {
      readonly kind: K extends CustomKind ? K['kind'] : K;
      readonly namespace: string;
      readonly id: string;
      readonly owner: string | undefined;
      readonly createdAt: string;
      readonly data: DataOf<K>;
    }
  : never;

/** Type of a row that a custom projection returns, derived from the declarations of its columns. */
type CellsOf<F extends Fields> = Omit<
  RecordOf<{ readonly kind: ''; readonly about: ''; readonly key: ['']; readonly fields: F }>,
  ''
>;

type RowOf<F extends Fields, S> = CellsOf<F> & { readonly [N in keyof S]: number };

/**
 * An application-defined SQL table derived from records. Like the tables of kinds, it is updated in
 * the same transaction as the checkpoint, and can be rebuilt and verified. Set exactly one of:
 *
 * - `sums`: rows with the same key are added up across all records. The view shows the key, each
 *   sum, and `records`, the number of records that contributed to the row.
 * - `columns`: each record has its own rows, which start with the record's namespace and id.
 *
 * The function that derives the rows must be pure. Sums are integers, because a floating-point sum
 * depends on the order of its terms and could not be verified.
 */
export interface CustomProjection<
  Of extends readonly ProjectionSourceKind[] = readonly ProjectionSourceKind[],
  K extends Fields = Fields,
  S extends Readonly<Record<string, string>> = Readonly<Record<string, string>>,
  C extends Fields = Fields,
> {
  /** Name of the projection and of its SQL view. */
  readonly name: string;
  readonly about: string;
  /**
   * Version of the projection's logic. Increase it whenever the `from` function, which maps records
   * to rows, changes. metad then rebuilds the table.
   */
  readonly version: number;
  readonly of: Of;
  /**
   * The fields that identify a row. In an aggregating projection (`sums`), rows with the same key
   * are added up. In a projection with separate rows per record (`columns`), the key must be unique
   * only among the rows of one record.
   */
  readonly key?: K;
  /** Integer columns to add up, as a map from column name to description. */
  readonly sums?: S;
  readonly columns?: C;
  /** Columns to index. A nested list defines a multi-column index. */
  readonly indexes?: readonly (string | readonly string[])[];
  /**
   * Returns the rows for a record. Must be pure and synchronous: when a record changes, the rows
   * for its old value are removed and the rows for its new value are added.
   */
  readonly from: (record: ProjectedRecord<Of[number]>) => readonly NoInfer<RowOf<K & C, S>>[];
}

/**
 * Defines a custom projection. Returns its argument unchanged, but preserves the literal types so
 * that TypeScript can infer the types of records and rows.
 */
export const defineProjection = <
  const Of extends readonly ProjectionSourceKind[],
  const K extends Fields = Record<never, never>,
  const S extends Readonly<Record<string, string>> = Record<never, never>,
  const C extends Fields = Record<never, never>,
>(
  projection: CustomProjection<Of, K, S, C>,
): CustomProjection<Of, K, S, C> => projection;

/** Any custom projection: `CustomProjection` without its type parameters. */
export interface UntypedCustomProjection extends Omit<CustomProjection, 'of' | 'from'> {
  readonly of: readonly ProjectionSourceKind[];
  readonly from: (record: never) => readonly object[];
}

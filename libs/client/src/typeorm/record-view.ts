import { EntitySchema, type EntitySchemaColumnOptions } from 'typeorm';
import {
  instanceKindDeclaration,
  resourceKindDeclaration,
  ROUTING_TABLE_ROUTE_COLUMNS,
  SHARD_COLUMNS,
  tenantKindDeclaration,
  viewColumns,
  viewColumnsForFields,
  viewNameForKind,
  type KindDeclaration,
  type ListQueryFiltersOf,
  type RecordDataOf,
  type ViewColumn,
} from '@metad/kinds';

/** The column types for a kind's fields. An optional field is null if the record lacks it. */
type Cells<K extends KindDeclaration, Data = RecordDataOf<K>> = {
  readonly [N in keyof Data]-?:
    | (K['fields'][N & string] extends { readonly type: 'time' }
        ? Date
        : Exclude<Data[N], undefined>)
    | (object extends Pick<Data, N> ? null : never);
};

/** The paths of the nested fields that are part of an index, and therefore have a column. */
type IndexedPaths<K extends KindDeclaration> = keyof ListQueryFiltersOf<K> & `${string}.${string}`;
type Underscored<Path extends string> = Path extends `${infer First}.${infer Rest}`
  ? `${First}_${Underscored<Rest>}`
  : Path;
type CellAt<Fields, Data, Path> = Path extends `${infer Name}.${infer Rest}`
  ? Fields[Name & keyof Fields] extends { readonly fields: infer Nested }
    ? CellAt<Nested, NonNullable<Data[Name & keyof Data]>, Rest>
    : never
  : Fields[Path & keyof Fields] extends { readonly type: 'time' }
    ? Date
    : Exclude<Data[Path & keyof Data], undefined>;

/** The column types for a kind's indexed nested fields: `issuer.name` is the property `issuerName`. */
type PathCells<K extends KindDeclaration> = {
  readonly [P in IndexedPaths<K> as Camel<Underscored<P>>]: CellAt<
    K['fields'],
    RecordDataOf<K>,
    P
  > | null;
};

/** A row of the SQL view of a kind's records. */
export type RecordRow<K extends KindDeclaration> = Cells<K> &
  PathCells<K> & {
    readonly namespace: string;
    readonly version: number;
    readonly createdAt: Date;
    readonly updatedAt: Date;
  } & (K extends { readonly owner: true } ? OwnerCells : unknown) &
  (K extends { readonly ttl: true }
    ? { readonly expiresAt: Date }
    : K extends { readonly ttl: 'optional' }
      ? { readonly expiresAt: Date | null }
      : unknown);

interface OwnerCells {
  readonly owner: string | null;
  readonly fence: number | null;
  readonly ownedUntil: Date | null;
}

/**
 * Converts `bigint` columns from the driver's strings to numbers. No precision is lost, because
 * metad stores only values below 2⁵³.
 */
const NUMBER = {
  from: (value: string | null): number | null => (value === null ? null : Number(value)),
  to: (value: unknown): unknown => value,
};

const SQL_TYPE = {
  text: { type: 'text' },
  textArray: { type: 'text', array: true },
  integer: { type: 'integer' },
  bigint: { type: 'bigint', transformer: NUMBER },
  number: { type: 'double precision' },
  boolean: { type: 'boolean' },
  timestamp: { type: 'timestamptz' },
  json: { type: 'jsonb' },
} as const satisfies Readonly<Record<ViewColumn['type'], EntitySchemaColumnOptions>>;

const property = (column: string): string =>
  column.replace(/_+([a-z0-9]|$)/g, (_all, letter: string) => letter.toUpperCase());

/** The default PostgreSQL schema of a cluster's tables. */
const schemaDefault = 'metad';

/**
 * Creates the TypeORM schema of a view. The first `keys` columns form the primary key. `properties`
 * maps column names to property names; any other column name is converted to camel case.
 */
function viewOf<Row extends object>(
  name: string,
  columns: readonly ViewColumn[],
  keys: number,
  schema: string,
  properties: ReadonlyMap<string, string> = new Map(),
): EntitySchema<Row> {
  const entity = columns.map((column, at): [string, EntitySchemaColumnOptions] => [
    properties.get(column.name) ?? property(column.name),
    {
      ...SQL_TYPE[column.type],
      name: column.name,
      primary: at < keys,
      nullable: column.optional === true,
    },
  ]);
  return new EntitySchema<Row>({
    // metad creates the SQL view, so TypeORM's `synchronize` and migrations must not change it.
    name: `${schema}.${name}`,
    tableName: name,
    schema,
    synchronize: false,
    columns: Object.fromEntries(entity) as never,
  });
}

/**
 * Returns a read-only TypeORM entity for a kind's SQL view. PostgreSQL rejects writes to the view; send
 * commands to change records. Pass `schema` if the cluster's views are not in `metad`.
 */
export const recordView = <const K extends KindDeclaration>(
  kind: K,
  schema = schemaDefault,
): EntitySchema<RecordRow<K>> =>
  viewOf<RecordRow<K>>(
    viewNameForKind(kind),
    viewColumns(kind),
    kind.key.length + 1,
    schema,
    new Map(viewColumnsForFields(kind).map(({ name, field }) => [name, field])),
  );

export type TenantRow = RecordRow<typeof tenantKindDeclaration>;
export type ResourceRow = RecordRow<typeof resourceKindDeclaration>;
export type InstanceRow = RecordRow<typeof instanceKindDeclaration>;

type Camel<Name extends string> = Name extends `${infer First}_${infer Rest}`
  ? `${First}${Capitalize<Camel<Rest>>}`
  : Name;
interface CellTypes extends Readonly<Record<ViewColumn['type'], unknown>> {
  readonly text: string;
  readonly integer: number;
  readonly textArray: readonly string[];
}
type RowOf<Columns extends readonly ViewColumn[]> = {
  readonly [C in Columns[number] as Camel<C['name']>]:
    | CellTypes[C['type']]
    | (C extends { readonly optional: true } ? null : never);
};

export type ShardRow = RowOf<typeof SHARD_COLUMNS>;
export type RouteRow = RowOf<typeof ROUTING_TABLE_ROUTE_COLUMNS>;

export interface BuiltInViewEntities {
  readonly TenantView: EntitySchema<TenantRow>;
  readonly ResourceView: EntitySchema<ResourceRow>;
  readonly InstanceView: EntitySchema<InstanceRow>;
  /** Shards of all shard maps, one row each. */
  readonly ShardView: EntitySchema<ShardRow>;
  /** Routes of all routing tables, one row each. */
  readonly RouteView: EntitySchema<RouteRow>;
}

/**
 * Returns the TypeORM entities for the SQL views of the built-in record kinds, in the given
 * PostgreSQL schema. Use it if the cluster's schema is not the default `metad`.
 */
export const builtInViewEntitiesForSchema = (schema: string): BuiltInViewEntities => ({
  TenantView: recordView(tenantKindDeclaration, schema),
  ResourceView: recordView(resourceKindDeclaration, schema),
  InstanceView: recordView(instanceKindDeclaration, schema),
  ShardView: viewOf<ShardRow>('shard', SHARD_COLUMNS, 3, schema),
  RouteView: viewOf<RouteRow>('route', ROUTING_TABLE_ROUTE_COLUMNS, 3, schema),
});

export const { TenantView, ResourceView, InstanceView, ShardView, RouteView } =
  builtInViewEntitiesForSchema(schemaDefault);

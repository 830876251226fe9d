// Translates TypeORM's metadata into PostgreSQL's terms. TypeORM's own schema builder is not used:
// it writes to a table `typeorm_metadata` outside the schema, and does not escape every name.

import { createHash } from 'node:crypto';
import type { DataSource, EntityMetadata } from 'typeorm';
import { unfitEntityError, type ColumnMetadata } from './entity-checks.js';
import { formatArray } from './parameter-text.js';
import { qualify, quoteName, quoteNames, quoteText } from './sql.js';

/** PostgreSQL truncates longer names. */
const nameBytesMax = 63;
const GENERATED_NAME = /^(?:PK|UQ|REL|IDX|XCL)_[\da-f]{26,27}$/;

export interface TypeModifiers {
  readonly length?: number | undefined;
  readonly precision?: number | undefined;
  readonly scale?: number | undefined;
}

export interface ColumnDefinition {
  readonly metadata: ColumnMetadata;
  readonly name: string;
  /** The type of the value or of the array's elements, without modifiers. */
  readonly baseType: string;
  readonly modifiers: TypeModifiers;
  readonly enumType: { readonly name: string; readonly labels: readonly string[] } | null;
  /** The type as the table declares it. */
  readonly type: string;
  /** The type without modifiers. A cast to `type` would truncate a value that is too long. */
  readonly castType: string;
  readonly defaultSql: string | null;
  readonly generatedSql: string | null;
}

/** An index, or a constraint that PostgreSQL implements with an index of the same name. */
export interface IndexDefinition {
  readonly name: string;
  readonly columns: readonly string[];
  /** The clause of `CREATE TABLE`, if this is a constraint. */
  readonly constraint: string | null;
  /** The parts of `CREATE INDEX`, unless only a constraint can express this. */
  readonly index: { readonly isUnique: boolean; readonly clause: string } | null;
}

export interface TableDefinition {
  readonly metadata: EntityMetadata;
  readonly name: string;
  /** The quoted name with its schema. */
  readonly path: string;
  readonly columns: readonly ColumnDefinition[];
  readonly keyColumns: readonly ColumnDefinition[];
  readonly primaryKey: IndexDefinition;
  readonly indexes: readonly IndexDefinition[];
  readonly checks: readonly { readonly name: string; readonly expression: string }[];
}

/** These names take their modifiers at the end. */
const SHORT_TYPES: Readonly<Record<string, string>> = {
  'character varying': 'varchar',
  character: 'char',
  'bit varying': 'varbit',
  'timestamp without time zone': 'timestamp',
  'timestamp with time zone': 'timestamptz',
  'time without time zone': 'time',
  'time with time zone': 'timetz',
};
/** Without a modifier, `char` and `bit` have the length 1. */
const UNLIMITED_TYPES: Readonly<Record<string, string>> = { char: 'bpchar', bit: 'varbit' };

const namesOf = (columns: readonly ColumnMetadata[]): string[] =>
  columns.map(({ databaseName }) => databaseName);

export function defineTables(dataSource: DataSource, schema: string): TableDefinition[] {
  const tables = dataSource.entityMetadatas
    .map((metadata) => defineTable(dataSource, schema, metadata))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  checkNames(tables);
  return tables;
}

function defineTable(
  source: DataSource,
  schema: string,
  metadata: EntityMetadata,
): TableDefinition {
  const name = metadata.tableName;
  const columns = metadata.columns
    .filter((column) => !column.isVirtualProperty)
    .map((column) => defineColumn(source, schema, name, column));
  const keyColumns = columns.filter((column) => column.metadata.isPrimary);
  const keyNames = keyColumns.map((column) => column.name);
  const keyName =
    keyColumns[0]?.metadata.primaryKeyConstraintName ??
    source.namingStrategy.primaryKeyName(name, keyNames);
  return {
    metadata,
    name,
    path: qualify(schema, name),
    columns,
    keyColumns,
    primaryKey: withStableName(name, defineUnique(keyName, 'PRIMARY KEY', keyNames), []),
    indexes: defineIndexes(metadata),
    checks: metadata.checks,
  };
}

function defineColumn(
  { driver }: DataSource,
  schema: string,
  table: string,
  metadata: ColumnMetadata,
): ColumnDefinition {
  const name = metadata.databaseName;
  const normalized = driver.normalizeType(metadata);
  const baseType = SHORT_TYPES[normalized] ?? normalized;
  const enumType =
    baseType === 'enum'
      ? {
          name: metadata.enumName ?? `${table}_${name.toLowerCase()}_enum`,
          labels: (metadata.enum ?? []).map(String),
        }
      : null;
  const length = metadata.length ? Number(metadata.length) : baseType === 'char' ? 1 : undefined;
  const precision = metadata.precision ?? undefined;
  const scale = precision === undefined ? undefined : (metadata.scale ?? undefined);
  const listed = length === undefined ? [precision, scale] : [length];
  const modifiers = listed.filter((modifier) => modifier !== undefined).join(',');
  const element = enumType === null ? baseType : qualify(schema, enumType.name);
  const brackets = metadata.isArray ? '[]' : '';
  return {
    metadata,
    name,
    baseType,
    modifiers: { length, precision, scale },
    enumType,
    type: `${element}${modifiers && `(${modifiers})`}${brackets}`,
    castType: `${UNLIMITED_TYPES[baseType] ?? element}${brackets}`,
    defaultSql: defineDefault(metadata),
    generatedSql: metadata.generatedType === 'STORED' ? (metadata.asExpression ?? null) : null,
  };
}

function defineDefault(column: ColumnMetadata): string | null {
  const value: unknown = column.default;
  if (value === undefined || value === null) return null;
  if (typeof value === 'function') return String((value as () => unknown)());
  if (column.isArray && Array.isArray(value)) return quoteText(formatArray(value.map(String)));
  if (typeof value === 'object') return quoteText(JSON.stringify(value));
  return quoteText((value as string | number | bigint | boolean).toString());
}

function defineIndexes(metadata: EntityMetadata): IndexDefinition[] {
  const uniques = metadata.uniques.map(({ name, columns, deferrable }) =>
    defineUnique(name, 'UNIQUE', namesOf(columns), deferrable),
  );
  const exclusions = metadata.exclusions.map((exclusion) => ({
    name: exclusion.name,
    columns: [],
    constraint: `EXCLUDE ${exclusion.expression}${deferrableClause(exclusion.deferrable)}`,
    index: null,
  }));
  const indexes = metadata.indices
    .filter((index) => index.synchronize)
    .map(({ name, isUnique, isSpatial, type, where, columns: indexed }) => {
      const columns = namesOf(indexed);
      const method = isSpatial ? 'gist' : (type ?? 'btree');
      const clause = `USING ${method} (${quoteNames(columns)})${where ? ` WHERE ${where}` : ''}`;
      return { name, columns, constraint: null, index: { isUnique, clause } };
    });
  // TypeORM lists an index twice if both a column and the entity declare it.
  const all = [...uniques, ...exclusions, ...indexes].map((index) =>
    withStableName(metadata.tableName, index, [
      index.constraint ?? index.index?.clause,
      index.index?.isUnique,
    ]),
  );
  return [...new Map(all.map((index) => [JSON.stringify(index), index])).values()];
}

/**
 * An index is recognized by its name, but TypeORM 0.3 and 1 generate different names for some indexes.
 * A generated name is therefore replaced by one that depends only on the table and on `identity`.
 */
function withStableName(
  table: string,
  index: IndexDefinition,
  identity: readonly unknown[],
): IndexDefinition {
  if (!GENERATED_NAME.test(index.name)) return index;
  const hash = createHash('sha256')
    .update(JSON.stringify([table, ...identity]))
    .digest('hex');
  const suffix = `_${hash.slice(0, 8)}`;
  const characters = Array.from([table, ...index.columns.toSorted()].join('_'));
  while (Buffer.byteLength(characters.join('') + suffix) > nameBytesMax) characters.pop();
  return { ...index, name: characters.join('') + suffix };
}

const deferrableClause = (mode?: string): string => (mode ? ` DEFERRABLE ${mode}` : '');

function defineUnique(
  name: string,
  keyword: string,
  columns: readonly string[],
  deferrable?: string,
): IndexDefinition {
  const clause = `(${quoteNames(columns)})`;
  return {
    name,
    columns,
    constraint: `${keyword} ${clause}${deferrableClause(deferrable)}`,
    index: deferrable ? null : { isUnique: true, clause },
  };
}

/** An object whose name is taken would seem to exist already, and would never be created. */
function checkNames(tables: readonly TableDefinition[]): void {
  const owners = new Map<string, unknown>();
  for (const table of tables) {
    const claim = (what: string, name: string, owner: unknown): void => {
      const stored = Buffer.from(name).toString('latin1', 0, nameBytesMax);
      if ((owners.get(stored) ?? owner) !== owner)
        throw unfitEntityError(
          table.metadata.name,
          `the name of its ${what} ${quoteName(name)} is already in use; give it another name`,
        );
      owners.set(stored, owner);
    };
    claim('table', table.name, table);
    for (const index of [table.primaryKey, ...table.indexes]) claim('index', index.name, index);
    for (const { enumType } of table.columns)
      if (enumType !== null) claim('enum type', enumType.name, JSON.stringify(enumType.labels));
  }
}

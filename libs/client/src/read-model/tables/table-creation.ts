import type { EntityManager } from 'typeorm';
import { qualify, quoteName, quoteText } from './sql.js';
import type { ColumnDefinition, IndexDefinition, TableDefinition } from './table-definition.js';

interface SchemaDefinition {
  readonly schema: string;
  readonly definitions: readonly TableDefinition[];
}

/** Returns those of the names that a table, index or type has. The query locks no table. */
export async function findExisting(
  manager: EntityManager,
  { schema, definitions }: SchemaDefinition,
): Promise<Set<string>> {
  const names = definitions.flatMap((table) => [
    ...[table, table.primaryKey, ...table.indexes].map(({ name }) => name),
    ...table.columns.flatMap(({ enumType }) => enumType?.name ?? []),
  ]);
  const rows = await manager.query<{ name: string }[]>(
    `SELECT wanted AS name FROM unnest($2::text[]) wanted, pg_namespace n
     WHERE nspname = $1::name AND (
       EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid AND relname = wanted::name) OR
       EXISTS (SELECT FROM pg_type WHERE typnamespace = n.oid AND typname = wanted::name))`,
    [schema, names],
  );
  return new Set(rows.map(({ name }) => name));
}

/**
 * Creates the missing enum types, tables and indexes. `fill` runs before the indexes are created,
 * which is faster, and lets it remove the duplicates that would prevent a unique index. It receives
 * the names that existed before.
 */
export async function createMissing<Result>(
  manager: EntityManager,
  tables: SchemaDefinition,
  fill: (existing: ReadonlySet<string>) => Promise<Result>,
): Promise<Result> {
  const existing = await findExisting(manager, tables);
  const isMissing = ({ name }: { name: string }): boolean => !existing.has(name);
  const enumTypes = tables.definitions
    .flatMap(({ columns }) => columns.flatMap(({ enumType }) => enumType ?? []))
    .filter(isMissing)
    .map(({ name, labels }) => {
      const listed = labels.map(quoteText).join(', ');
      return `CREATE TYPE ${qualify(tables.schema, name)} AS ENUM (${listed})`;
    });
  const newTables = tables.definitions.filter(isMissing).flatMap(createTable);
  for (const statement of [...new Set(enumTypes), ...newTables]) await manager.query(statement);
  const result = await fill(existing);
  for (const table of tables.definitions)
    for (const index of [table.primaryKey, ...table.indexes].filter(isMissing))
      await manager.query(createIndex(table, index, isMissing(table)));
  return result;
}

function createTable({ path, columns, checks, metadata }: TableDefinition): string[] {
  const parts = [
    ...columns.map(declareColumn),
    ...checks.map(({ name, expression }) => `CONSTRAINT ${quoteName(name)} CHECK (${expression})`),
  ];
  const comment = (object: string, text: string | undefined): string[] =>
    text ? [`COMMENT ON ${object} IS ${quoteText(text)}`] : [];
  return [
    `CREATE TABLE ${path} (${parts.join(', ')})`,
    ...comment(`TABLE ${path}`, metadata.comment),
    ...columns.flatMap((column) =>
      comment(`COLUMN ${path}.${quoteName(column.name)}`, column.metadata.comment),
    ),
  ];
}

const declareColumn = (column: ColumnDefinition): string =>
  `${quoteName(column.name)} ${column.type}${columnClauses(column)}`;

export function columnClauses({ metadata, defaultSql, generatedSql }: ColumnDefinition): string {
  return [
    metadata.collation ? ` COLLATE ${quoteName(metadata.collation)}` : '',
    metadata.isNullable ? '' : ' NOT NULL',
    defaultSql === null ? '' : ` DEFAULT (${defaultSql})`,
    generatedSql === null ? '' : ` GENERATED ALWAYS AS (${generatedSql}) STORED`,
  ].join('');
}

/** Adding a constraint blocks readers, so a table that has readers gets the equivalent index. */
function createIndex(table: TableDefinition, definition: IndexDefinition, isNew: boolean): string {
  const { constraint, index } = definition;
  const name = quoteName(definition.name);
  if (index === null || (isNew && constraint !== null))
    return `ALTER TABLE ${table.path} ADD CONSTRAINT ${name} ${constraint}`;
  return `CREATE ${index.isUnique ? 'UNIQUE ' : ''}INDEX ${name} ON ${table.path} ${index.clause}`;
}

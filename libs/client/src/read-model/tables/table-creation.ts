import type { EntityManager } from 'typeorm';
import { addRemedy, isUnresolvedName } from './database-errors.js';
import { extensionsOf, installExtensions } from './extensions.js';
import { qualify, quoteName, quoteText, withSchemaFirst } from './sql.js';
import type { ColumnDefinition, IndexDefinition, TableDefinition } from './table-definition.js';

interface SchemaDefinition {
  readonly schema: string;
  readonly definitions: readonly TableDefinition[];
  readonly installsExtensions: boolean;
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
 * Creates the missing extensions, enum types, tables and indexes. `fill` runs before the indexes are
 * created, which is faster, and lets it remove the duplicates that would prevent a unique index. It
 * receives the names that existed before.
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
  // An extension is installed in the first schema of the path, which must not be one that a job drops.
  if (newTables.length > 0 && tables.installsExtensions)
    await installExtensions(manager, extensionsOf(tables.definitions));
  await runDefinitions(manager, tables, [...new Set(enumTypes), ...newTables]);
  const result = await fill(existing);
  const indexes = tables.definitions.flatMap((table) =>
    [table.primaryKey, ...table.indexes]
      .filter(isMissing)
      .map((index) => createIndex(table, index, isMissing(table))),
  );
  await runDefinitions(manager, tables, indexes);
  return result;
}

async function runDefinitions(
  manager: EntityManager,
  { schema, definitions }: SchemaDefinition,
  statements: readonly string[],
): Promise<void> {
  if (statements.length === 0) return;
  try {
    await withSchemaFirst(manager, schema, async () => {
      for (const statement of statements) await manager.query(statement);
    });
  } catch (error) {
    if (isUnresolvedName(error)) addRemedy(error, describeMissingObject(definitions));
    throw error;
  }
}

function describeMissingObject(tables: readonly TableDefinition[]): string {
  const commands = extensionsOf(tables).map((name) => `CREATE EXTENSION ${name}`);
  const hasEnums = tables.some(({ columns }) => columns.some(({ enumType }) => enumType !== null));
  const remedy =
    commands.length > 0
      ? `An administrator must run ${commands.join('; ')} in a schema of the role's search_path`
      : "Whatever an entity names must exist in a schema of the role's search_path";
  return hasEnums ? `Name the model's own enum types without a schema. ${remedy}` : remedy;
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

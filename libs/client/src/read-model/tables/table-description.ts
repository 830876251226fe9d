// A description is stored with the tables, and compared by every later release. Changing the text
// that an entity produces would therefore fail the start of existing models.

import { quoteName, quoteNames, quoteText } from './sql.js';
import { columnClauses } from './table-creation.js';
import type { ColumnDefinition, IndexDefinition, TableDefinition } from './table-definition.js';

interface TableDescription {
  /** The type and clauses of each column, by its name. */
  readonly columns: Readonly<Record<string, string>>;
  /** The primary key, constraints and indexes, sorted and without their names. */
  readonly constraints: readonly string[];
}

export interface TablesDescription {
  readonly format: 1;
  readonly tables: Readonly<Record<string, TableDescription>>;
}

const byName = <Item extends { readonly name: string }, Value>(
  items: readonly Item[],
  describe: (item: Item) => Value,
): Record<string, Value> =>
  Object.fromEntries(
    items.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map((item) => [item.name, describe(item)]),
  );

export function describeTables(tables: readonly TableDefinition[]): TablesDescription {
  const describeTable = (table: TableDefinition): TableDescription => ({
    columns: byName(table.columns, describeColumn),
    constraints: [
      `PRIMARY KEY (${quoteNames(table.primaryKey.columns.toSorted())})`,
      ...table.indexes.map(describeIndex),
      ...table.checks.map(({ expression }) => `CHECK (${expression})`),
    ].sort(),
  });
  return { format: 1, tables: byName(tables, describeTable) };
}

function describeColumn(column: ColumnDefinition): string {
  const { enumType, metadata } = column;
  const type =
    enumType === null
      ? column.type
      : `enum ${quoteName(enumType.name)} (${enumType.labels.map(quoteText).join(', ')})${metadata.isArray ? '[]' : ''}`;
  return `${type}${columnClauses(column)}`;
}

const describeIndex = ({ constraint, index }: IndexDefinition): string =>
  constraint ?? `${index?.isUnique ? 'UNIQUE ' : ''}INDEX ${index?.clause}`;

/** Returns a sentence for each difference. */
export function describeMismatch(stored: TablesDescription, current: TablesDescription): string[] {
  if (stored.format !== current.format)
    return [`The tables are described in format ${String(stored.format)}, which is unknown.`];
  return compareByName(
    stored.tables,
    current.tables,
    (name) => `The table ${quoteName(name)}`,
    (name, before, after) => describeTableMismatch(quoteName(name), before, after),
  );
}

function describeTableMismatch(
  table: string,
  stored: TableDescription,
  current: TableDescription,
): string[] {
  const column = (name: string): string => `The column ${table}.${quoteName(name)}`;
  const onlyIn = (one: TableDescription, other: TableDescription): string[] =>
    one.constraints.filter((constraint) => !other.constraints.includes(constraint));
  return [
    ...compareByName(stored.columns, current.columns, column, (name, before, after) =>
      before === after ? [] : [`${column(name)} was ${before}, and is now ${after}.`],
    ),
    ...onlyIn(stored, current).map((text) => `${text} was removed from the table ${table}.`),
    ...onlyIn(current, stored).map((text) => `${text} was added to the table ${table}.`),
  ];
}

function compareByName<Value>(
  stored: Readonly<Record<string, Value>>,
  current: Readonly<Record<string, Value>>,
  subject: (name: string) => string,
  compare: (name: string, before: Value, after: Value) => string[],
): string[] {
  return [...new Set([...Object.keys(stored), ...Object.keys(current)])].sort().flatMap((name) => {
    if (!Object.hasOwn(stored, name)) return [`${subject(name)} was added.`];
    if (!Object.hasOwn(current, name)) return [`${subject(name)} was removed.`];
    return compare(name, stored[name] as Value, current[name] as Value);
  });
}

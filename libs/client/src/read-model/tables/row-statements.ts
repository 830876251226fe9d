import type { QueryRunner } from 'typeorm';
import { typeParserOf } from '../../typeorm/typeorm-internals.js';
import { keepEscapedKeys } from './json-type-parser.js';
import { DEFAULT, type Cell, type ColumnType } from './row-codec.js';
import { outputText, quoteName, quoteNames, quoteText, withSchemaFirst } from './sql.js';
import type { ColumnDefinition, TableDefinition } from './table-definition.js';

/** A statement ends with the row that exceeds this. PostgreSQL's own limit is 1 GB. */
const statementLengthMax = 16 * 1024 * 1024;

type Rows = readonly (readonly Cell[])[];

export function lengthOf(cells: readonly Cell[]): number {
  let length = 0;
  for (const cell of cells) length += typeof cell === 'string' ? cell.length : 0;
  return length;
}

/** Reads and writes the cells of one table. Each column of a write is one array of text. */
export class RowStatements {
  private readonly selectSql: string;
  private readonly upsertSql: string;
  private readonly deleteSql: string;
  /** Null until `loadTypes` has ended. */
  types: readonly ColumnType[] | null = null;

  constructor(
    private readonly table: TableDefinition,
    private readonly schema: string,
  ) {
    const { path, columns, keyColumns } = table;
    const unnest = (listed: readonly ColumnDefinition[]): string => {
      const arrays = listed.map((_, index) => `unnest($${index + 1}::text[])`);
      const aliases = listed.map((_, index) => `c${index}`);
      return `ROWS FROM (${arrays.join(', ')}) given (${aliases.join(', ')})`;
    };
    const matchKey = (given: (index: number) => string): string =>
      keyColumns
        .map(({ name, castType }, index) => `t.${quoteName(name)} = ${given(index)}::${castType}`)
        .join(' AND ');
    const texts = columns.map(({ name }, index) => `${outputText(quoteName(name))} AS c${index}`);
    this.selectSql = `SELECT ${texts.join(', ')} FROM ${path} t WHERE ${matchKey((index) => `$${index + 1}::text`)}`;
    this.deleteSql = `DELETE FROM ${path} t USING ${unnest(keyColumns)} WHERE ${matchKey((index) => `given.c${index}`)}`;
    const written = columns.filter(({ generatedSql }) => generatedSql === null);
    const values = written.map((column) => `c${columns.indexOf(column)}::${column.castType}`);
    // The key is assigned too, because equal keys can differ, as 1.0 and 1.00 do.
    const assignments = written.map(
      ({ name }) => `${quoteName(name)} = EXCLUDED.${quoteName(name)}`,
    );
    this.upsertSql = `INSERT INTO ${path} AS t (${quoteNames(written.map(({ name }) => name))})
      SELECT ${values.join(', ')} FROM ${unnest(columns)}
      ON CONFLICT (${quoteNames(table.primaryKey.columns)}) DO UPDATE SET ${assignments.join(', ')}`;
  }

  async loadTypes(runner: QueryRunner): Promise<readonly ColumnType[]> {
    if (this.types !== null) return this.types;
    const selects = this.table.columns.map(({ type, defaultSql }, index) => {
      const value = `((${defaultSql ?? 'NULL'})::${type})`;
      return `(${index}, pg_typeof(${value})::oid::text, ${outputText(value)})`;
    });
    const load = (): Promise<{ type: string; value: string | null }[]> =>
      runner.manager.query(
        `SELECT type, value FROM (VALUES ${selects.join(', ')}) t (n, type, value) ORDER BY n`,
      );
    const hasCast = this.table.columns.some(({ defaultSql }) => defaultSql?.includes('::'));
    const rows = await (hasCast ? withSchemaFirst(runner.manager, this.schema, load) : load());
    this.types = await Promise.all(
      rows.map(async ({ type, value }) => ({
        parse: keepEscapedKeys(await typeParserOf(runner, Number(type))),
        defaultText: value,
      })),
    );
    return this.types;
  }

  async select(runner: QueryRunner, key: readonly Cell[]): Promise<Cell[] | null> {
    const [row] = (await runner.query(this.selectSql, [...key])) as Record<string, Cell>[];
    return row === undefined ? null : Object.values(row);
  }

  /** The rows must have different keys. */
  async upsert(runner: QueryRunner, rows: Rows): Promise<void> {
    if (rows.length > 0) await write(runner, this.upsertSql, rows, await this.loadTypes(runner));
  }

  delete(runner: QueryRunner, keys: Rows): Promise<void> {
    return write(runner, this.deleteSql, keys, []);
  }

  /**
   * Deletes the stored rows that `rows` are about to replace, which frees their unique values. It deletes
   * nothing if a foreign key references the table, because the deletion could cascade.
   */
  vacate(runner: QueryRunner, rows: Rows): Promise<void> {
    const { path, columns, keyColumns } = this.table;
    const keys = rows.map((row) => keyColumns.map((key) => row[columns.indexOf(key)] as Cell));
    const sql = `${this.deleteSql} AND NOT EXISTS
      (SELECT FROM pg_constraint WHERE contype = 'f' AND confrelid = ${quoteText(path)}::regclass)`;
    return write(runner, sql, keys, []);
  }
}

async function write(
  runner: QueryRunner,
  sql: string,
  rows: Rows,
  types: readonly ColumnType[],
): Promise<void> {
  let start = 0;
  let length = 0;
  for (const [last, row] of rows.entries()) {
    length += lengthOf(row) + row.length;
    if (length < statementLengthMax && last < rows.length - 1) continue;
    const part = rows.slice(start, last + 1);
    const arrays = row.map((_, index) =>
      part.map((cells) => (cells[index] === DEFAULT ? types[index]?.defaultText : cells[index])),
    );
    await runner.query(sql, arrays);
    start = last + 1;
    length = 0;
  }
}

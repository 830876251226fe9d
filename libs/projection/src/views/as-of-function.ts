import { quoteIdentifier } from '../table/statements.js';
import type { ProjectionTableDefinition } from '../table/table-shape.js';

/**
 * Returns the name of the SQL function, such as `resource_as_of`, that shows a view's past rows.
 */
export const pointInTimeSqlFunctionName = ({
  name,
}: Pick<ProjectionTableDefinition, 'name'>): string => quoteIdentifier(`${name}_as_of`);

/**
 * Returns the statement that creates a view's `_as_of` function, which returns the view's rows at a
 * past time. The function does not set `search_path`, because a SET clause would keep PostgreSQL
 * from inlining it and using indexes. Its body therefore uses schema-qualified names. `columns`
 * lists the view's columns in order.
 */
export function createPointInTimeFunctionSql(
  shape: ProjectionTableDefinition,
  { kind, join = '' }: NonNullable<ProjectionTableDefinition['recordsOf']>,
  columns: readonly string[],
  schema: string,
): string {
  const cells = new Map(shape.columns.map((column) => [column.name, column]));
  const cell = (name: string): string => {
    const { past: declared, pastOverride, pastCondition, type } = cells.get(name) ?? {};
    const past = pastOverride?.() ?? declared;
    if (past === undefined) return `c.${quoteIdentifier(name)}`;
    const condition = pastCondition?.('c.record') ?? null;
    const value = condition === null ? past : `CASE WHEN ${condition} THEN ${past} END`;
    return type === 'text' ? `(${value}) COLLATE "C"` : `(${value})`;
  };
  const key = shape.columns.slice(0, shape.keyColumns);
  // Exclude historical records without a value for a key column. They belong to an earlier, removed
  // record kind that had the same name.
  const whole = key.map(({ name }) => `${cell(name)} IS NOT NULL`);
  // Qualify the view's row type, because a built-in type such as `point` would take precedence.
  const rowType = `${quoteIdentifier(schema)}.${quoteIdentifier(shape.name)}`;
  return `CREATE OR REPLACE FUNCTION ${pointInTimeSqlFunctionName(shape)}(at timestamptz)
    RETURNS SETOF ${rowType} LANGUAGE sql STABLE PARALLEL SAFE AS $as_of$
      SELECT ${columns.map((column) => `${cell(column)} AS ${quoteIdentifier(column)}`).join(', ')}
      FROM ${quoteIdentifier(schema)}.record_as_of('${kind}', $1) c ${join}
      WHERE c.record IS NOT NULL AND ${whole.join(' AND ')} $as_of$`;
}

/**
 * Keeps a view current while it cannot be redirected to the live table.
 *
 * Replacing a view needs an exclusive lock, which any open transaction that has read the view
 * prevents, such as that of `pg_dump`. A kind's new table then becomes live without the view, and a
 * trigger, the *feed*, repeats every write in the table that the view still shows. The view thus
 * agrees with the live checkpoints, and lacks only the new columns. Redirecting it drops the feed.
 */
import { parseJson } from '@metad/foundation';
import { runTogether, type SqlSession } from '../postgres/sql-database.js';
import { quoteIdentifier } from '../table/statements.js';
import { PARTITION_COLUMN } from '../table/table-definition.js';
import { hasColumn, tableName, type ProjectionTableDefinition } from '../table/table-shape.js';
import { isRemovedColumn, readViewColumns } from './view-columns.js';

type Named = Pick<ProjectionTableDefinition, 'name'>;

const feedName = ({ name }: Named): string => quoteIdentifier(`${name}__feed`);

export const feedSignature = (shape: Named): string => `${feedName(shape)}()`;

export async function hasViewFeed(session: SqlSession, shape: Named): Promise<boolean> {
  const text = 'SELECT WHERE to_regprocedure($1) IS NOT NULL';
  return (await session.run({ text, values: [feedSignature(shape)] })).rows.length > 0;
}

export const dropViewFeedSql = (shape: Named): string =>
  `DROP FUNCTION IF EXISTS ${feedSignature(shape)} CASCADE`;

/**
 * Copies the rows of `version` to the table that the view shows, and starts the feed. The caller
 * has blocked the writers. Returns that table's version. Does nothing and returns null if the view
 * shows a constant for a declared column, because the view would then contradict the records.
 */
export async function startViewFeed(
  session: SqlSession,
  shape: ProjectionTableDefinition,
  version: number,
): Promise<number | null> {
  const viewed = await findViewedTable(session, shape);
  if (viewed === null || viewed.version === version) return null;
  const held = [...viewed.shape.columns, PARTITION_COLUMN];
  const declared = [...shape.columns, PARTITION_COLUMN];
  const isContradicted = (await readViewColumns(session, shape)).some(
    (column) =>
      declared.some(({ name }) => name === column.name) &&
      (isRemovedColumn(column) || !hasColumn(held, column) || !hasColumn(declared, column)),
  );
  if (isContradicted) return null;

  const source = tableName(shape, version);
  const [from, to] = [quoteIdentifier(source), quoteIdentifier(tableName(shape, viewed.version))];
  const names = held.map(({ name }) => quoteIdentifier(name));
  const key = names.slice(0, shape.keyColumns);
  const of = (row: string, columns: readonly string[]): string =>
    columns.map((name) => `${row}.${name}`).join(', ');
  const cellsOf = (row: string): string =>
    held
      .map((one) => (hasColumn(declared, one) ? `${row}.${quoteIdentifier(one.name)}` : 'NULL'))
      .join(', ');
  const upsert = (rows: string): string => `INSERT INTO ${to} AS t (${names.join(', ')}) ${rows}
    ON CONFLICT (${key.join(', ')}) DO UPDATE SET (${names.join(', ')}) = (${of('EXCLUDED', names)})`;
  const isSameKey = `(${of('s', key)}) = (${of('t', key)})`;
  const common = held.filter((one) => hasColumn(declared, one)).map((c) => quoteIdentifier(c.name));
  const statements = [
    `DELETE FROM ${to} t WHERE NOT EXISTS (SELECT FROM ${from} s WHERE ${isSameKey})`,
    upsert(`SELECT ${cellsOf('s')} FROM ${from} s LEFT JOIN ${to} t ON ${isSameKey}
      WHERE (${of('s', common)}) IS DISTINCT FROM (${of('t', common)})`),
    // The function checks both tables, because the source of an earlier feed keeps its trigger, and
    // a node of an earlier release may drop the target.
    `CREATE OR REPLACE FUNCTION ${feedName(shape)}() RETURNS trigger LANGUAGE plpgsql
      SET search_path FROM CURRENT AS $feed$
      #variable_conflict use_column
      DECLARE removed ALIAS FOR OLD; written ALIAS FOR NEW;
      BEGIN
        IF TG_TABLE_NAME <> '${source}' OR to_regclass('${to}') IS NULL THEN RETURN NULL; END IF;
        IF TG_OP = 'DELETE' THEN DELETE FROM ${to} t WHERE (${of('t', key)}) = (${of('removed', key)});
        ELSE ${upsert(`VALUES (${cellsOf('written')})`)};
        END IF;
        RETURN NULL;
      END $feed$`,
    `CREATE TRIGGER feed AFTER INSERT OR UPDATE OR DELETE ON ${from}
      FOR EACH ROW EXECUTE FUNCTION ${feedName(shape)}()`,
  ];
  await runTogether(session, statements);
  return viewed.version;
}

async function findViewedTable(
  session: SqlSession,
  { name }: Named,
): Promise<{ readonly version: number; readonly shape: ProjectionTableDefinition } | null> {
  const { rows } = await session.run<{ readonly version: number; readonly shape: string }>({
    text: `SELECT version, shape FROM projection_version WHERE projection = $1 AND EXISTS (
      SELECT FROM pg_rewrite r JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
      WHERE r.ev_class = to_regclass(quote_ident($1))
        AND d.refobjid = to_regclass(quote_ident($1 || '_v' || version)))`,
    values: [name],
  });
  const [row] = rows;
  const [shape] = parseJson(row?.shape ?? '[]') as ProjectionTableDefinition[];
  return row && shape ? { version: row.version, shape } : null;
}

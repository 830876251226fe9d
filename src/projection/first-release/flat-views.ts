/**
 * Replaces the views that a node with `METAD_FORM=flat` has left in its schema. Releases 0.3 to
 * 0.10 gave `tenant`, `resource` and `history` the columns of release 0.1 in that form.
 *
 * A rebuild alone cannot replace a view on which users' objects depend: it would keep the flat
 * columns as null, or fail. Such a view is therefore renamed, and becomes a stand-in that reads the
 * new view. Each of its columns either keeps its meaning or raises an error.
 */
import {
  createLiveViews,
  listGrantsOfView,
  quoteIdentifier,
  sqlStateOf,
  withSavepoint,
  type ProjectionDefinition,
  type SqlSession,
} from '@metad/projection';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { listProjectionDefinitions } from '../projection-definition-provider.js';
import { CHANGED_HISTORY_COLUMNS } from './first-release-schema.js';

interface FlatView {
  readonly name: string;
  /** A column that only the flat form has. */
  readonly flatColumn: string;
  /** The value of `flatColumn`, as an SQL expression over the new view. */
  readonly flatValue: string;
  /** The columns that the new view has too, but with other values. */
  readonly changedColumns?: readonly string[];
}

const FLAT_VIEWS: readonly FlatView[] = [
  { name: 'tenant', flatColumn: 'fence', flatValue: 'NULL' },
  { name: 'resource', flatColumn: 'kind', flatValue: 'type' },
  {
    name: 'history',
    flatColumn: 'record_key',
    flatValue: 'record_id',
    changedColumns: CHANGED_HISTORY_COLUMNS,
  },
];

const HAS_DEPENDENTS = '2BP01';
const INSUFFICIENT_PRIVILEGE = '42501';

/** The function is STABLE, so that PostgreSQL does not call it for a column that a query omits. */
const CREATE_FAILING_FUNCTION = `CREATE OR REPLACE FUNCTION missing_flat_column(view text, name text)
  RETURNS text LANGUAGE plpgsql STABLE AS $$ BEGIN
    RAISE undefined_column USING
      MESSAGE = format('the column %s.%s of the flat form no longer exists', view, name),
      HINT = format('Create your view again on the current view %s.', view);
  END $$`;

interface ViewColumn {
  readonly name: string;
  readonly type: string;
  /** The column's COLLATE clause, or an empty string. */
  readonly collation: string;
}

/**
 * Replaces the flat views of the session's schema, if it has any. `session` is the transaction of
 * the schema's migration. Returns the warnings for the operator.
 */
export async function replaceFlatViews(
  session: SqlSession,
  schema: string,
): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const view of FLAT_VIEWS) {
    const columns = await readColumns(session, view.name);
    if (!columns.some(({ name }) => name === view.flatColumn)) continue;
    const standIn = await replaceFlatView(session, view, columns).catch((error: unknown) => {
      if (sqlStateOf(error) === INSUFFICIENT_PRIVILEGE)
        (error as Error).message +=
          `: to replace the views of the flat form, the node's role must own them and needs CREATE on schema ${schema}`;
      throw error;
    });
    if (standIn === null) continue;
    warnings.push(
      `your objects that used the flat view ${schema}.${view.name} now use ${standIn}, in which ` +
        `columns that no longer exist raise an error; create them again on ${view.name}, and ` +
        `then drop ${standIn} with CASCADE`,
    );
  }
  return warnings;
}

/** Returns the quoted name of the stand-in, or null if no object needs one. */
async function replaceFlatView(
  session: SqlSession,
  view: FlatView,
  columns: readonly ViewColumn[],
): Promise<string | null> {
  const { name } = view;
  const definition = listProjectionDefinitions(new KnownKinds()).find((one) => one.name === name);
  const standInName = await unusedStandInName(session, name);
  const standIn = quoteIdentifier(standInName);
  const standInFunction = quoteIdentifier(`${standInName}_as_of`);
  const run = async (text: string): Promise<void> => void (await session.run({ text }));

  await run(`ALTER VIEW ${name} RENAME TO ${standIn}`);
  // The function returns rows of the renamed view, and reads none of the flat views.
  const hasFunction = await exists(session, 'to_regprocedure', `${name}_as_of(timestamptz)`);
  if (hasFunction) await run(`ALTER FUNCTION ${name}_as_of RENAME TO ${standInFunction}`);

  await createLiveViews(session, definition as ProjectionDefinition);
  const current = (await readColumns(session, name)).map((column) => column.name);
  for (const grant of await listGrantsOfView(session, standInName, current, name)) await run(grant);

  const drop = `DROP FUNCTION IF EXISTS ${standInFunction}; DROP VIEW ${standIn}`;
  try {
    await withSavepoint(session, () => run(drop));
    return null;
  } catch (error) {
    if (sqlStateOf(error) !== HAS_DEPENDENTS) throw error;
  }
  await run(CREATE_FAILING_FUNCTION);
  await run(`CREATE OR REPLACE VIEW ${standIn} AS ${selectStandIn(view, columns, current)}`);
  return standIn;
}

/** Returns the query of a stand-in. It has the flat view's `columns`; the new view has `current`. */
function selectStandIn(
  view: FlatView,
  columns: readonly ViewColumn[],
  current: readonly string[],
): string {
  const valueOf = (name: string): string => {
    if (name === view.flatColumn) return view.flatValue;
    if (current.includes(name) && view.changedColumns?.includes(name) !== true)
      return quoteIdentifier(name);
    return `missing_flat_column('${view.name}', '${name.replaceAll("'", "''")}')`;
  };
  const selected = columns.map(
    ({ name, type, collation }) =>
      `${valueOf(name)}::${type} ${collation} AS ${quoteIdentifier(name)}`,
  );
  return `SELECT ${selected.join(', ')} FROM ${view.name}`;
}

/** Returns the columns of a view in order, or none if there is no such view. */
async function readColumns(session: SqlSession, view: string): Promise<readonly ViewColumn[]> {
  const { rows } = await session.run<ViewColumn>({
    text: `SELECT attname AS name, format_type(atttypid, atttypmod) AS type,
        coalesce('COLLATE ' || quote_ident(collname), '') AS collation
      FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
        LEFT JOIN pg_collation l ON l.oid = attcollation
      WHERE attrelid = to_regclass($1) AND relkind = 'v' ORDER BY attnum`,
    values: [view],
  });
  return rows;
}

/** No kind can have such a name. An earlier stand-in exists if the flat form has returned since. */
async function unusedStandInName(session: SqlSession, view: string): Promise<string> {
  for (let number = 1; ; number += 1) {
    const name = number === 1 ? `${view} (flat form)` : `${view} (flat form ${number})`;
    if (!(await exists(session, 'to_regclass', quoteIdentifier(name)))) return name;
  }
}

async function exists(
  session: SqlSession,
  lookUp: 'to_regclass' | 'to_regprocedure',
  name: string,
): Promise<boolean> {
  const text = `SELECT WHERE ${lookUp}($1) IS NOT NULL`;
  return (await session.run({ text, values: [name] })).rows.length > 0;
}

// Finds the sessions that block a schema change, and the users' objects that the change affects.
import type { SqlSession } from '../postgres/sql-database.js';
import { quoteIdentifier } from '../table/statements.js';
import { pointInTimeSqlFunctionName } from './as-of-function.js';

/** Maximum number of transactions or views that are returned for one view. */
const usersMax = 20;

export interface ViewReader {
  /** Identifies the transaction among all that the server has run. */
  readonly transaction: string;
  /** Names the session for an operator. */
  readonly session: string;
}

/** Returns the open transactions that hold a lock on a view. */
export const findViewReaders = (
  session: SqlSession,
  views: readonly string[],
): Promise<readonly ViewReader[]> =>
  findLockHolders(
    session,
    'SELECT to_regclass(name) FROM unnest($1::text[]) name',
    views.map(quoteIdentifier),
  );

/** Returns the open transactions that hold a lock on any table or view of a schema. */
export const findSchemaUsers = (
  session: SqlSession,
  schema: string,
): Promise<readonly ViewReader[]> =>
  findLockHolders(
    session,
    'SELECT oid FROM pg_class WHERE relnamespace = to_regnamespace($1)',
    quoteIdentifier(schema),
  );

/** `relations` is a query for OIDs, and `value` its parameter. Any role may read these columns. */
async function findLockHolders(
  session: SqlSession,
  relations: string,
  value: unknown,
): Promise<readonly ViewReader[]> {
  const { rows } = await session.run<ViewReader>({
    text: `SELECT DISTINCT l.virtualtransaction AS transaction, l.pid,
        CASE WHEN l.pid IS NULL THEN 'a prepared transaction'
          ELSE format('database session %s (%s)', l.pid, concat_ws(', ', 'role ' || a.usename,
            'application ' || nullif(a.application_name, ''))) END AS session
      FROM pg_locks l LEFT JOIN pg_stat_activity a USING (pid)
      WHERE l.granted AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
        AND l.relation IN (${relations})
      ORDER BY l.pid LIMIT ${usersMax}`,
    values: [value],
  });
  return rows;
}

/** Returns the views and materialized views that use a column, directly or through each other. */
export async function findDependentViews(
  session: SqlSession,
  view: string,
  column: string,
): Promise<readonly string[]> {
  const { rows } = await session.run<{ readonly name: string }>({
    text: `WITH RECURSIVE uses AS NOT MATERIALIZED (
        SELECT r.ev_class AS dependent, d.refobjid AS used, d.refobjsubid AS attnum
        FROM pg_depend d JOIN pg_rewrite r ON r.oid = d.objid AND r.ev_class <> d.refobjid
        WHERE d.classid = 'pg_rewrite'::regclass AND d.refclassid = 'pg_class'::regclass),
      found AS (
        SELECT dependent FROM uses JOIN pg_attribute a ON a.attrelid = used AND a.attnum = uses.attnum
          WHERE used = to_regclass($1) AND a.attname = $2
        UNION SELECT uses.dependent FROM uses JOIN found ON used = found.dependent)
      SELECT format('%s.%I', relnamespace::regnamespace, relname) AS name
      FROM found JOIN pg_class c ON c.oid = dependent ORDER BY 1 LIMIT ${usersMax + 1}`,
    values: [quoteIdentifier(view), column],
  });
  return rows.map(({ name }, at) => (at < usersMax ? name : 'and others'));
}

/**
 * Describes the users' objects that are dropped with a kind's tables, such as `materialized view
 * reports.usage`. The query follows `pg_depend` as `DROP … CASCADE` does. It omits what is only a
 * part of another dropped object, such as an index or a row type.
 */
export async function findDependentObjects(
  session: SqlSession,
  view: string,
): Promise<readonly string[]> {
  const { rows } = await session.run<{ readonly name: string }>({
    text: `WITH RECURSIVE dropped (classid, objid, objsubid, is_users) AS (
        SELECT tableoid, oid, 0, false FROM pg_class
          WHERE relnamespace = to_regnamespace(quote_ident(current_schema))
            AND (relname = $1 OR relname IN (
              SELECT projection || '_v' || version FROM projection_version WHERE projection = $1))
        UNION SELECT tableoid, oid, 0, false FROM pg_proc WHERE oid = to_regprocedure($2)
        UNION SELECT coalesce(rule.view_classid, d.classid), coalesce(rule.ev_class, d.objid),
            d.objsubid, d.deptype = 'n'
          FROM dropped JOIN pg_depend d ON (d.refclassid, d.refobjid) = (dropped.classid, dropped.objid)
              AND dropped.objsubid IN (0, d.refobjsubid)
            LEFT JOIN (SELECT tableoid, oid, ev_class, 'pg_class'::regclass::oid AS view_classid
                FROM pg_rewrite WHERE ev_type = '1') rule ON (rule.tableoid, rule.oid) = (d.classid, d.objid)
          WHERE rule.ev_class IS DISTINCT FROM dropped.objid)
      SELECT o.type || ' ' || o.identity AS name
      FROM dropped, pg_identify_object(classid, objid, objsubid) o
      GROUP BY 1 HAVING bool_and(is_users) ORDER BY 1 LIMIT ${usersMax + 1}`,
    values: [view, `${pointInTimeSqlFunctionName({ name: view })}(timestamptz)`],
  });
  return rows.map(({ name }, at) => (at < usersMax ? name : 'and others'));
}

/**
 * Moves the tables of release 0.1 out of a node's PostgreSQL schema.
 *
 * The old tables are never dropped, because they hold the audit, which is in no log. They move to
 * the schema `<name>_first_release`. The original schema is not renamed, so it keeps its owner, its
 * privileges and any objects that users have created in it.
 */
import {
  isLockTimeout,
  quoteIdentifier,
  sqlStateOf,
  describeFailure,
  type SqlSession,
} from '@metad/projection';

/** A schema migration that only release 0.1 has. */
const FIRST_RELEASE_MIGRATION = 'Records1790000000002';

const PROJECTION_VIEWS = ['tenant', 'resource', 'service_instance', 'shard', 'route', 'history'];
const VIEWS = [...PROJECTION_VIEWS, 'checkpoint'];
/** The view that is now called `instance`. */
const RENAMED_VIEW = 'service_instance';
/** The columns of `history` that had other values in release 0.1, such as a resource's short id. */
export const CHANGED_HISTORY_COLUMNS = ['record_id', 'version', 'data', 'record'];
const BOOKKEEPING_TABLES = [
  'audit',
  'projection_checkpoint',
  'projection_dead_letter',
  'projection_job',
  'projection_version',
  'schema_migration',
];
const VERSIONED_TABLE_PATTERN = `^(${PROJECTION_VIEWS.join('|')})_v[0-9]+$`;

/** Length of PostgreSQL's longest identifier. */
const identifierLengthMax = 63;
const INSUFFICIENT_PRIVILEGE = '42501';

/** The SQL expression for the grantee of the `aclexplode` row `a`, as written in a GRANT. */
const GRANTEE = `CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END`;

/** A user's view or materialized view that reads a relation of release 0.1. */
interface DependentView {
  readonly name: string;
  /** The statement that redefines the view, or null if the view cannot read the new relations. */
  readonly redefinition: string | null;
}

export interface SchemaReplacement {
  /** The schema that holds release 0.1's tables now. */
  readonly movedTo: string;
  /** Users' views that still read the old tables, which no longer change. */
  readonly staleViews: readonly string[];
}

const select = async <R extends object>(
  session: SqlSession,
  text: string,
  ...values: unknown[]
): Promise<readonly R[]> => (await session.run<R>({ text, values })).rows;

/** Returns true if release 0.1 created the tables in the session's current schema. */
export async function isFirstReleaseSchema(session: SqlSession): Promise<boolean> {
  const tables = await select(session, `SELECT WHERE to_regclass('schema_migration') IS NOT NULL`);
  if (tables.length === 0) return false;
  const text = 'SELECT FROM schema_migration WHERE name = $1';
  return (await select(session, text, FIRST_RELEASE_MIGRATION)).length > 0;
}

/**
 * Moves release 0.1's objects out of the current schema and calls `createTables`. Then gives
 * readers their privileges on the new views, and redirects users' views to the new views. `session`
 * must be a transaction, so that an interruption changes nothing.
 */
export async function replaceFirstReleaseSchema(
  session: SqlSession,
  schema: string,
  createTables: () => Promise<void>,
): Promise<SchemaReplacement> {
  const relations = await select<{ oid: string; name: string }>(
    session,
    `SELECT oid::text, relname AS name FROM pg_class
      WHERE relnamespace = $1::regnamespace AND relkind IN ('r', 'v')
        AND (relname = ANY($2) OR relname ~ $3)`,
    quoteIdentifier(schema),
    [...VIEWS, ...BOOKKEEPING_TABLES],
    VERSIONED_TABLE_PATTERN,
  );
  const oids = relations.map(({ oid }) => oid);
  const dependents = await findDependentViews(session, oids);
  const movedTo = await unusedSchemaName(session, schema);
  try {
    await moveObjects(session, schema, movedTo, relations);
  } catch (error) {
    if (sqlStateOf(error) !== INSUFFICIENT_PRIVILEGE) throw error;
    throw new Error(
      `cannot move the tables of release 0.1 from schema ${schema} to ${movedTo}: ` +
        `${describeFailure(error)}. The node's role must own these tables and needs CREATE on ` +
        'the database. Alternatively, rename the schema yourself and create an empty one',
      { cause: error },
    );
  }
  await createTables();
  await copyReadPrivileges(session, oids);
  const staleViews: string[] = [];
  for (const view of dependents) if (!(await redirect(session, view))) staleViews.push(view.name);
  return { movedTo, staleViews };
}

/** Returns the schema to which the tables move. `number` counts from 1 while names are taken. */
export function movedSchemaName(schema: string, number: number): string {
  const suffix = number === 1 ? '_first_release' : `_first_release_${number}`;
  return schema.slice(0, identifierLengthMax - suffix.length) + suffix;
}

async function unusedSchemaName(session: SqlSession, schema: string): Promise<string> {
  for (let number = 1; ; number += 1) {
    const name = movedSchemaName(schema, number);
    const found = await select(session, 'SELECT FROM pg_namespace WHERE nspname = $1', name);
    if (found.length === 0) return name;
  }
}

async function moveObjects(
  session: SqlSession,
  schema: string,
  movedTo: string,
  relations: readonly { readonly name: string }[],
): Promise<void> {
  const target = quoteIdentifier(movedTo);
  const users = await select<{ grantee: string }>(
    session,
    `SELECT ${GRANTEE} AS grantee FROM pg_namespace, aclexplode(nspacl) a
      WHERE nspname = $1 AND a.privilege_type = 'USAGE'`,
    schema,
  );
  const statements = [
    `CREATE SCHEMA ${target}`,
    ...users.map(({ grantee }) => `GRANT USAGE ON SCHEMA ${target} TO ${grantee}`),
    ...relations.map(({ name }) => `ALTER TABLE ${quoteIdentifier(name)} SET SCHEMA ${target}`),
    ...['interval', 'bigint', 'text'].map(
      (timeout) => `ALTER FUNCTION wait_for(text, ${timeout}) SET SCHEMA ${target}`,
    ),
  ];
  for (const text of statements) await session.run({ text });
}

/**
 * Lists users' views that read any of the relations `oids`. Call it before the relations move, so
 * that the definitions contain the names that the new relations will have. A versioned table such
 * as `resource_v1` has no successor with the same columns, so a view of one cannot be redefined.
 * Neither can a view of `CHANGED_HISTORY_COLUMNS`, whose results would change without an error.
 */
function findDependentViews(
  session: SqlSession,
  oids: readonly string[],
): Promise<readonly DependentView[]> {
  return select<DependentView>(
    session,
    `SELECT v.oid::regclass::text AS name,
        CASE WHEN v.relkind = 'v' AND NOT bool_or(source.relname ~ $2
            OR source.relname = 'history' AND coalesce(attname = ANY($3), false)) THEN
          format('CREATE OR REPLACE VIEW %s %s AS %s', v.oid::regclass,
            'WITH (' || array_to_string(v.reloptions, ', ') || ')', pg_get_viewdef(v.oid))
        END AS redefinition
      FROM pg_depend d JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
        JOIN pg_class v ON v.oid = r.ev_class
        JOIN pg_class source ON d.refclassid = 'pg_class'::regclass AND source.oid = d.refobjid
        LEFT JOIN pg_attribute ON attrelid = source.oid AND attnum = d.refobjsubid
      WHERE source.oid = ANY($1::oid[]) AND v.oid <> ALL($1::oid[])
      GROUP BY v.oid, v.relkind, v.reloptions ORDER BY 1`,
    oids,
    VERSIONED_TABLE_PATTERN,
    CHANGED_HISTORY_COLUMNS,
  );
}

/**
 * Redefines a user's view. Returns false if that fails, for example because another role owns it.
 * Throws a lock timeout, after which the whole migration is retried.
 */
async function redirect(session: SqlSession, { redefinition }: DependentView): Promise<boolean> {
  if (redefinition === null) return false;
  await session.run({ text: 'SAVEPOINT redirect' });
  try {
    await session.run({ text: redefinition });
    return true;
  } catch (error) {
    if (isLockTimeout(error)) throw error;
    await session.run({ text: 'ROLLBACK TO SAVEPOINT redirect' });
    return false;
  }
}

/**
 * Grants SELECT on each new relation to the roles that could read its predecessor. A role that could
 * read all views also gets the views that have no predecessor, as after `let_read`.
 */
async function copyReadPrivileges(session: SqlSession, oids: readonly string[]): Promise<void> {
  const readers = await select<{ grantee: string; names: string[] }>(
    session,
    `SELECT ${GRANTEE} AS grantee, array_agg(DISTINCT relname::text) AS names
      FROM pg_class, aclexplode(relacl) a
      WHERE oid = ANY($1::oid[]) AND relname !~ $2 AND a.privilege_type = 'SELECT'
      GROUP BY 1 ORDER BY 1`,
    oids,
    VERSIONED_TABLE_PATTERN,
  );
  for (const { grantee, names } of readers) {
    for (const name of names) {
      const successor = quoteIdentifier(name === RENAMED_VIEW ? 'instance' : name);
      await session.run({ text: `GRANT SELECT ON ${successor} TO ${grantee}` });
    }
    if (PROJECTION_VIEWS.every((view) => names.includes(view)))
      await session.run({ text: `GRANT USAGE ON DOMAIN "all views" TO ${grantee}` });
  }
  await session.run({ text: 'SELECT share_views()' });
}

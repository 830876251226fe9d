import { parseArgs } from 'node:util';
import {
  createOrReplaceView,
  LOCK_VERSION_CATALOG,
  serializeTableDefinitions,
  withWideViews,
  openLiveProjectionVersions,
  quoteIdentifier,
  SCHEMA_LOCK_TIMEOUT,
  viewNamesOf,
  WIDENING_LOCK_TIMEOUT_MS,
  type ProjectionDefinition,
  type SqlDatabase,
  type SqlResult,
  type SqlSession,
  type SqlStatement,
} from '@metad/projection';
import { FEATURE_LEVELS } from '@metad/state-machine';
import type { QueryRunner } from 'typeorm';
import { UnknownFlagError } from '@metad/settings/command-line.js';
import { MIGRATIONS } from '../../../migrations/index.js';
import { CREATE_EVENT_CURSOR_TABLE_SQL } from './event-cursor-table.js';
import { MIGRATION_LOCK, MIGRATIONS_TABLE } from './projection-schema.js';

interface SchemaScriptOptions {
  readonly schema: string;
  /** The database role that the nodes connect as, or null if they connect as the schema's owner. */
  readonly role: string | null;
  /** If true, the script migrates an existing schema instead of creating one. */
  readonly upgrade?: boolean;
}

/**
 * Parses the `--schema`, `--role`, `--upgrade` and `--level` flags. Throws UnknownFlagError if the
 * arguments are invalid. A new schema is by default for a new cluster, which has the highest feature
 * level. An upgrade by default keeps a downgrade possible.
 */
export function parseSchemaFlags(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
): SchemaScriptOptions & { readonly featureLevel: number } {
  const options = {
    schema: { type: 'string' },
    role: { type: 'string' },
    upgrade: { type: 'boolean' },
    level: { type: 'string' },
  } as const;
  try {
    const {
      schema = environment['DATABASE_SCHEMA'],
      role = null,
      upgrade,
      level = upgrade === true ? '1' : String(FEATURE_LEVELS.length),
    } = parseArgs({
      args: [...args],
      options,
    }).values;
    if (schema === undefined) throw new Error('--schema or DATABASE_SCHEMA is needed');
    const featureLevel = Number(level);
    if (!/^[1-9]\d*$/.test(level) || featureLevel > FEATURE_LEVELS.length)
      throw new Error(`--level must be a feature level from 1 to ${FEATURE_LEVELS.length}`);
    return { schema, role, featureLevel, ...(upgrade === true && { upgrade }) };
  } catch (error) {
    throw new UnknownFlagError((error as Error).message);
  }
}

/**
 * Returns an SQL script with which a database administrator can create all of metad's tables, views
 * and functions in advance. The script contains the statements that a node would run on an empty
 * schema, so a node that starts afterwards has nothing to create. With `upgrade`, the script
 * runs the migrations that an existing schema lacks.
 */
export async function generateSchemaSetupScript(
  definitions: readonly ProjectionDefinition[],
  { schema, role, upgrade = false }: SchemaScriptOptions,
): Promise<string> {
  const name = quoteIdentifier(schema);
  const statements = [
    // At a higher isolation level, an upgrade would not see the migrations that ran while it waited.
    upgrade ? 'BEGIN ISOLATION LEVEL READ COMMITTED' : 'BEGIN',
    ...(upgrade ? [] : [`CREATE SCHEMA IF NOT EXISTS ${name}`]),
    `SET LOCAL search_path = ${name}`,
    // Turn off the validation of function bodies, because they may refer to views that the script
    // creates later.
    'SET LOCAL check_function_bodies = off',
    ...(await (upgrade ? upgradeStatements : creationStatements)(definitions, schema)),
    CREATE_EVENT_CURSOR_TABLE_SQL,
    ...(role === null ? [] : granted(name, quoteIdentifier(role))),
    'COMMIT',
  ];
  return statements.map((one) => `${one.trim()};`).join('\n');
}

async function creationStatements(
  definitions: readonly ProjectionDefinition[],
  schema: string,
): Promise<readonly string[]> {
  const statements = [
    `CREATE TABLE ${MIGRATIONS_TABLE}
    (id serial PRIMARY KEY, timestamp bigint NOT NULL, name varchar NOT NULL)`,
  ];
  for (const migration of MIGRATIONS) statements.push(...(await statementsOf(new migration())));
  const empty = new EmptySchema(schema);
  await openLiveProjectionVersions(empty, definitions, true);
  return [...statements, ...empty.statements];
}

/**
 * Returns statements that run each migration unless the schema has recorded it. Like a node, they
 * start again after a lock timeout. The migrations share one block, so that its failure releases
 * all their locks, including the migration lock that every starting node needs.
 */
async function upgradeStatements(
  definitions: readonly ProjectionDefinition[],
  schema: string,
): Promise<readonly string[]> {
  const migrations: string[] = [];
  for (const migration of MIGRATIONS.map((Migration) => new Migration())) {
    const steps = (await statementsOf(migration)).map((one) => `EXECUTE $step$${one}$step$;`);
    migrations.push(`IF NOT EXISTS (SELECT FROM ${MIGRATIONS_TABLE} WHERE name = '${migration.name}') THEN
${steps.join('\n')}
END IF;`);
  }
  for (const definition of definitions) {
    if (definition.needsWideViews?.() === true)
      migrations.push(await wideningBlock(definition, schema));
  }
  const tables = definitions.flatMap((definition) => definition.tables);
  return [
    `DO $migration$ DECLARE readers text[]; earlier text[]; BEGIN
FOR attempt IN 0..2147483647 LOOP
BEGIN
${SCHEMA_LOCK_TIMEOUT};
PERFORM pg_advisory_xact_lock(${MIGRATION_LOCK});
${migrations.join('\n')}
EXIT;
EXCEPTION WHEN lock_not_available THEN
IF attempt % 20 = 0 THEN
RAISE NOTICE 'the migration waits for a lock that another transaction holds, such as that of pg_dump';
END IF;
END;
PERFORM pg_sleep(2);
END LOOP;
END $migration$`,
    ...tables.flatMap((one) => one.functions?.(quoteIdentifier(schema)) ?? []),
  ];
}

/**
 * Returns a PL/pgSQL block that gives a projection's live tables their wide views. Its statements are
 * recorded for version 0, which no table has, and the block substitutes the live version. Like
 * `widenViews`, it waits longer for the views if their readers at the previous attempt have ended.
 */
async function wideningBlock(definition: ProjectionDefinition, schema: string): Promise<string> {
  const steps: string[] = [];
  for (const table of definition.tables) {
    const recorder = new EmptySchema(schema);
    await createOrReplaceView(recorder, withWideViews(table), 0);
    const names = `'"${table.name}_v0"', quote_ident('${table.name}_v' || live)`;
    steps.push(
      ...recorder.statements.map((one) => `EXECUTE replace($step$${one}$step$, ${names});`),
    );
  }
  const views = definition.tables.flatMap(viewNamesOf).map((view) => `to_regclass('${view}')`);
  return `DECLARE live integer; BEGIN
${LOCK_VERSION_CATALOG};
SELECT version INTO live FROM projection_version WHERE projection = '${definition.name}' AND state = 'live'
AND shape = $shape$${serializeTableDefinitions(definition)}$shape$;
IF live IS NULL THEN
RAISE 'the table of ${definition.name} has another declaration than this script expects; run the script after the nodes have been upgraded and have rebuilt the table';
END IF;
earlier := readers;
readers := ARRAY(SELECT virtualtransaction FROM pg_locks
WHERE granted AND pid IS DISTINCT FROM pg_backend_pid() AND relation IN (${views.join(', ')}));
IF NOT earlier && readers THEN SET LOCAL lock_timeout = ${WIDENING_LOCK_TIMEOUT_MS}; END IF;
${steps.join('\n')}
END;`;
}

/**
 * Returns a migration's statements, and one that records the migration as TypeORM would. The
 * timestamp is taken from the end of the migration's name.
 */
async function statementsOf(
  migration: InstanceType<(typeof MIGRATIONS)[number]>,
): Promise<readonly string[]> {
  const statements: string[] = [];
  const runner = { query: async (text: string) => statements.push(text) };
  await migration.up(runner as unknown as QueryRunner);
  const row = `${migration.name.slice(-13)}, '${migration.name}'`;
  return [...statements, `INSERT INTO ${MIGRATIONS_TABLE} (timestamp, name) VALUES (${row})`];
}

/** Answers queries like an empty schema, and records the statements that would change it. */
class EmptySchema implements SqlDatabase {
  readonly statements: string[] = [];

  constructor(private readonly schema: string) {}

  async run<R extends object>({ text, values = [] }: SqlStatement): Promise<SqlResult<R>> {
    if (/^SELECT current_schema\(\)/.test(text))
      return { rows: [{ schema: this.schema } as R], count: 1 };
    if (/^\s*(SELECT|LOCK|SET|SAVEPOINT)\b/.test(text)) return { rows: [], count: 0 };
    const written = values.length === 0 ? text : withValues(text, values);
    this.statements.push(written);
    return { rows: [], count: 1 };
  }

  transaction<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    return work(this);
  }

  async close(): Promise<void> {
    // This object only records statements, so it has no connection to close.
  }
}

const withValues = (text: string, values: readonly unknown[]): string =>
  text.replace(/\$(\d+)/g, (_, at: string) => {
    const value = (values[Number(at) - 1] ?? null) as string | number | null;
    return value === null ? 'NULL' : `'${String(value).replaceAll("'", "''")}'`;
  });

const granted = (schema: string, role: string): readonly string[] => [
  `GRANT USAGE ON SCHEMA ${schema} TO ${role}`,
  `GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA ${schema} TO ${role}`,
  `GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA ${schema} TO ${role}`,
  `GRANT USAGE ON DOMAIN "all views" TO ${role}`,
];

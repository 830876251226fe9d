import {
  findSchemaUsers,
  isLockTimeout,
  SCHEMA_LOCK_TIMEOUT,
  quoteIdentifier,
  pgClientTimeoutOptions,
  sqlStateOf,
  PgDatabase,
} from '@metad/projection';
import type {
  PgDatabaseOptions,
  SqlResult,
  SqlSession,
  SqlStatement,
  ViewReader,
} from '@metad/projection';
import { connectionOf, ignoreConnectionErrors } from '@metad/projection/typeorm';
import type { QueryRunner, Repository } from 'typeorm';
import { MIGRATIONS } from '../../../migrations/index.js';
import { isFirstReleaseSchema } from '../first-release/first-release-schema.js';
import { upgradeFirstReleaseSchema } from '../first-release/first-release-upgrade.js';
import { replaceFlatViews } from '../first-release/flat-views.js';
import { SchemaRequirementEntity } from './schema-requirement.entity.js';

/**
 * Thrown when a newer release of metad has changed the database schema incompatibly, so that the
 * running release must not write to it.
 */
export class SchemaTooNew extends Error {
  override readonly name = 'SchemaTooNew';

  constructor(schema: string, program: string) {
    super(
      `schema ${schema} needs metad ${program} or newer, because that release has migrated it: run ` +
        'that release, or drop the schema and let it be rebuilt',
    );
  }
}

const KNOWN_MIGRATIONS: string[] = MIGRATIONS.map((migration) => new migration().name);

/**
 * Returns the newer release of metad that the database schema requires, or null if the running
 * release can use the schema.
 */
export async function newerReleaseRequiredBySchema(
  requirements: Repository<SchemaRequirementEntity>,
): Promise<string | null> {
  // Sort the migrations by the 13-digit timestamp at the end of their names.
  const [newest] = (await requirements.find())
    .filter(({ migration }) => !KNOWN_MIGRATIONS.includes(migration))
    .sort((a, b) => Number(b.migration.slice(-13)) - Number(a.migration.slice(-13)));
  return newest?.release ?? null;
}

/**
 * Returns true for an undefined table, schema, column or function, which means that part of the
 * migrated schema has been dropped or replaced.
 */
export const isMissingSchemaObjectError = (error: unknown): boolean =>
  ['42P01', '3F000', '42703', '42883'].includes(sqlStateOf(error) ?? '');

type MigrationOptions = Omit<PgDatabaseOptions, 'applicationName' | 'connectionsMax'>;

/**
 * Key of the PostgreSQL advisory lock that lets only one node at a time run migrations in a
 * database.
 */
export const MIGRATION_LOCK = 0x6d65_7461;

/**
 * Limits the wait for `MIGRATION_LOCK`. That wait blocks no query, but a node cannot stop during it.
 */
const migrationLockMsMax = 2_000;

const INSUFFICIENT_PRIVILEGE = '42501';
const UPGRADE_HINT =
  "this release must migrate the schema; run the output of `metad schema print --upgrade` as the schema's owner";

/** The table in which TypeORM records the migrations that have run. */
export const MIGRATIONS_TABLE = 'schema_migration';

/**
 * Creates the PostgreSQL schema if necessary and migrates it. Everything runs in one transaction,
 * because locks and settings must not outlive a transaction behind a pooler such as PgBouncer. A
 * schema that an administrator has prepared is used as it is. Rejects with `SchemaTooNew` if the
 * schema requires a newer release. Rejects with the cause if the database is unreachable or
 * unusable; the caller then retries.
 *
 * A migration that waits for a table's lock blocks all later statements on that table, so it does
 * not wait for a long reader such as `pg_dump`. It rolls back and rejects with a lock timeout, whose
 * message says what the migration waits for.
 *
 * Returns the warnings for the operator.
 */
export async function migrateProjectionSchema(
  options: MigrationOptions,
): Promise<readonly string[]> {
  const { schema } = options;
  const applicationName = 'metad schema';
  const server = await PgDatabase.findServer({ ...options, applicationName });
  // TypeORM is large, so only nodes that have a database load it.
  const { DataSource, MigrationExecutor } = await import('typeorm');
  const source = new DataSource({
    type: 'postgres',
    schema,
    entities: [SchemaRequirementEntity],
    migrations: [...MIGRATIONS],
    migrationsTableName: MIGRATIONS_TABLE,
    synchronize: false,
    // The default logger prints a failed migration to standard output, outside the node's log.
    logger: 'debug',
    applicationName,
    poolErrorHandler: () => undefined,
    extra: { ...pgClientTimeoutOptions(options), ...server.config },
  });
  try {
    await source.initialize();
    ignoreConnectionErrors(source);
    const runner = source.createQueryRunner();
    const session = sessionOf(runner);
    const earlierUsers = await findSchemaUsers(session, schema);
    // At an isolation level above READ COMMITTED, a node that waited for the migration lock would
    // not see the migrations that ran in the meantime.
    await runner.startTransaction('READ COMMITTED');
    const settings = [
      ...server.settings,
      `statement_timeout = ${options.statementTimeoutMs}`,
      `lock_timeout = ${migrationLockMsMax}`,
      'idle_in_transaction_session_timeout = 60000',
    ];
    await runner.query(settings.map((one) => `SET LOCAL ${one}`).join('; '));
    await runner
      .query('SELECT pg_advisory_xact_lock($1)', [MIGRATION_LOCK])
      .catch((error: unknown) => {
        throw isLockTimeout(error)
          ? withObstacle(error, schema, 'another migration in the database')
          : error;
      });
    const runMigrations = async (): Promise<void> => {
      const executor = new MigrationExecutor(source, runner);
      const isUpgrade = (await executor.getPendingMigrations()).length < MIGRATIONS.length;
      await executor.executePendingMigrations().catch((error: unknown) => {
        if (isUpgrade && sqlStateOf(error) === INSUFFICIENT_PRIVILEGE)
          (error as Error).message += `: ${UPGRADE_HINT}`;
        throw error;
      });
    };
    const migrate = async (): Promise<readonly string[]> => {
      await runner.query(SCHEMA_LOCK_TIMEOUT);
      await openSchema(runner, schema);
      await rejectNewerSchema(runner, schema);
      if (await isFirstReleaseSchema(session))
        return upgradeFirstReleaseSchema(session, schema, runMigrations);
      await runMigrations();
      return replaceFlatViews(session, schema);
    };
    const warnings = await migrate().catch(async (error: unknown) => {
      if (!isLockTimeout(error)) throw error;
      await runner.rollbackTransaction();
      throw withObstacle(error, schema, await describeLockWait(session, schema, earlierUsers));
    });
    await runner.commitTransaction();
    await runner.release();
    return warnings;
  } finally {
    // Closing the connection also rolls back a failed transaction.
    if (source.isInitialized) await source.destroy();
  }
}

/** Replaces the message of a lock timeout, in which PostgreSQL does not name the lock. */
const withObstacle = (error: unknown, schema: string, obstacle: string): Error =>
  Object.assign(error as Error, {
    message: `the migration of schema ${schema} waits for ${obstacle}`,
  });

/** Names the transactions that have used the schema throughout an attempt to migrate it. */
async function describeLockWait(
  session: SqlSession,
  schema: string,
  earlierUsers: readonly ViewReader[],
): Promise<string> {
  const sessions = (await findSchemaUsers(session, schema))
    .filter(({ transaction }) => earlierUsers.some((one) => one.transaction === transaction))
    .map((one) => one.session);
  if (sessions.length === 0) return 'a lock';
  return `a lock; a transaction on its tables is open in ${sessions.join(' and in ')}`;
}

/** Presents a TypeORM query runner as an `SqlSession`, which rejects with the driver's errors. */
const sessionOf = (runner: QueryRunner): SqlSession => ({
  async run<R extends object>({ text, values = [] }: SqlStatement): Promise<SqlResult<R>> {
    const client = await connectionOf(runner);
    const { rows, rowCount } = await client.query(text, [...values]);
    return { rows: rows as R[], count: rowCount ?? 0 };
  },
});

/**
 * Creates the schema if it does not exist, and sets the search path. Existence is checked with a
 * query, because `CREATE SCHEMA IF NOT EXISTS` requires the CREATE privilege even if the schema
 * exists.
 */
async function openSchema(runner: QueryRunner, schema: string): Promise<void> {
  const text = 'SELECT FROM pg_namespace WHERE nspname = $1';
  const found = (await runner.query(text, [schema])) as unknown[];
  if (found.length === 0) await runner.query(`CREATE SCHEMA ${quoteIdentifier(schema)}`);
  await runner.query(`SET LOCAL search_path = ${quoteIdentifier(schema)}`);
}

async function rejectNewerSchema(runner: QueryRunner, schema: string): Promise<void> {
  const text = `SELECT FROM pg_tables WHERE schemaname = $1 AND tablename = 'schema_needs'`;
  const exists = (await runner.query(text, [schema])) as unknown[];
  if (exists.length === 0) return;
  const release = await newerReleaseRequiredBySchema(
    runner.manager.getRepository(SchemaRequirementEntity),
  );
  if (release !== null) throw new SchemaTooNew(schema, release);
}

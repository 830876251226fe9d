import { quoted, silenceLimits, sqlStateOf, urlOf } from '@metad/projection';
import type { PgDatabaseOptions } from '@metad/projection';
import type { Pool } from 'pg';
import type { DataSource, QueryRunner, Repository } from 'typeorm';
import { MIGRATIONS } from '../../../migrations/index.js';
import { SchemaRequirementEntity } from './schema-requirement.entity.js';

/** A newer release has changed the schema incompatibly, so this one must not write to it. */
export class SchemaTooNew extends Error {
  override readonly name = 'SchemaTooNew';

  constructor(schema: string, program: string) {
    super(
      `schema ${schema} needs metad ${program} or newer, which has changed its tables: start ` +
        'that program again, or drop the schema and let it be rebuilt',
    );
  }
}

const KNOWN_MIGRATIONS: string[] = MIGRATIONS.map((migration) => new migration().name);

/** Returns the newer release of metad that the schema requires, or null if this one can use it. */
export async function requiredRelease(
  requirements: Repository<SchemaRequirementEntity>,
): Promise<string | null> {
  // The name of a migration ends with its timestamp.
  const [newest] = (await requirements.find())
    .filter(({ migration }) => !KNOWN_MIGRATIONS.includes(migration))
    .sort((a, b) => Number(b.migration.slice(-13)) - Number(a.migration.slice(-13)));
  return newest?.release ?? null;
}

/**
 * Undefined table, schema, column or function: somebody dropped or replaced what was migrated.
 */
export const isSchemaGone = (error: unknown): boolean =>
  ['42P01', '3F000', '42703', '42883'].includes(sqlStateOf(error) ?? '');

type ReadModelOptions = Omit<PgDatabaseOptions, 'applicationName' | 'connectionsMax'>;

/** Serializes migrations of all nodes that share a database. */
const MIGRATION_LOCK = 0x6d65_7461;

/** Where TypeORM keeps which migrations have run. */
export const MIGRATIONS_TABLE = 'schema_migration';

/**
 * Creates the schema if it is not there, and migrates it: in one transaction, since behind a pooler
 * neither a lock nor a setting may outlive it. A schema that a DBA has made is used as it is.
 * Rejects with `SchemaTooNew`, or with the driver's error when the database is away: the caller
 * waits and tries again.
 */
export async function migrateReadModel(options: ReadModelOptions): Promise<void> {
  // TypeORM is large, so only nodes that have a database load it.
  const { DataSource, MigrationExecutor } = await import('typeorm');
  const source = new DataSource({
    type: 'postgres',
    url: urlOf(options),
    schema: options.schema,
    entities: [SchemaRequirementEntity],
    migrations: [...MIGRATIONS],
    migrationsTableName: MIGRATIONS_TABLE,
    synchronize: false,
    applicationName: 'metad schema',
    poolErrorHandler: () => undefined,
    extra: silenceLimits(options),
  });
  try {
    await source.initialize();
    hearErrors(source);
    const runner = source.createQueryRunner();
    await runner.startTransaction();
    await runner.query('SELECT pg_advisory_xact_lock($1)', [MIGRATION_LOCK]);
    await openSchema(runner, options.schema);
    await refuseNewer(runner, options.schema);
    await new MigrationExecutor(source, runner).executePendingMigrations();
    await runner.commitTransaction();
    await runner.release();
  } finally {
    // Ends the connection, and a transaction that failed with it.
    if (source.isInitialized) await source.destroy();
  }
}

/** Asked for first: `IF NOT EXISTS` wants the right to create one even where it is there. */
async function openSchema(runner: QueryRunner, schema: string): Promise<void> {
  const text = 'SELECT FROM pg_namespace WHERE nspname = $1';
  const found = (await runner.query(text, [schema])) as unknown[];
  if (found.length === 0) await runner.query(`CREATE SCHEMA ${quoted(schema)}`);
  await runner.query(`SET LOCAL search_path = ${quoted(schema)}`);
}

/**
 * A connection that ends before whoever waits for it listens must not end the process; TypeORM
 * itself listens only once a connection is handed out.
 */
function hearErrors(source: DataSource): void {
  const { master } = source.driver as unknown as { readonly master: Pool };
  master.on('connect', (client) => client.on('error', () => undefined));
}

async function refuseNewer(runner: QueryRunner, schema: string): Promise<void> {
  const text = `SELECT FROM pg_tables WHERE schemaname = $1 AND tablename = 'schema_needs'`;
  const exists = (await runner.query(text, [schema])) as unknown[];
  if (exists.length === 0) return;
  const release = await requiredRelease(runner.manager.getRepository(SchemaRequirementEntity));
  if (release !== null) throw new SchemaTooNew(schema, release);
}

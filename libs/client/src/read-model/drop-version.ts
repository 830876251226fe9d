import type { EntityManager } from 'typeorm';
import type { ReadModelIdentity } from '@metad/contract';
import { LOCK_NOT_AVAILABLE } from '../typeorm/lock-watch.js';
import { buildSchemaOf } from './model-definition.js';
import { homeOf, registeredIdOf } from './model-state.js';
import { lockSchema, stateTableIn, type ModelStore } from './model-store.js';
import { dropParkedSchema } from './parking/parked-events.js';
import { refusal } from './refusal.js';
import { quoteName } from './tables/index.js';

/** A waiting `DROP` would block the readers behind it, and the administrator waits for 5 s. */
const lockTimeoutMs = 3_000;

type DatabaseError = Error & Partial<Record<'severity' | 'code' | 'detail', string>>;

/**
 * Drops the schemas of another version of the store's model. Returns false if this database has no
 * schema with that version's id. Throws if anything but the version's own tables depends on them.
 */
export async function dropVersion(store: ModelStore, other: ReadModelIdentity): Promise<boolean> {
  const { schema } = other;
  try {
    return await store.transaction(async (manager) => {
      await manager.query(`SET LOCAL lock_timeout = ${lockTimeoutMs}`);
      await lockSchema(manager, schema);
      if (!(await isOtherVersion(store, manager, other))) return false;
      await dropUnlessNeeded(manager, schema);
      await manager.query(`DROP SCHEMA IF EXISTS ${quoteName(buildSchemaOf(schema))} CASCADE`);
      return true;
    });
  } catch (error) {
    const { severity, code, message, detail = message } = error as DatabaseError;
    // Only an error that PostgreSQL has reported proves that the transaction was rolled back.
    if (severity !== 'ERROR') throw error;
    const cause = code === LOCK_NOT_AVAILABLE ? 'another session is using it' : detail;
    throw refusal(`the schema ${schema} was not dropped: ${cause.replaceAll('\n', '; ')}`);
  }
}

/** Any service of the namespace can register a schema's name, so only the stored state counts. */
async function isOtherVersion(
  store: ModelStore,
  manager: EntityManager,
  { schema, id }: ReadModelIdentity,
): Promise<boolean> {
  const table = stateTableIn(schema);
  const found = await manager.query<unknown[]>('SELECT 1 WHERE to_regclass($1) IS NOT NULL', [
    table,
  ]);
  if (found.length === 0 || schema === store.live.schema) return false;
  const { model: own } = await store.readIn(manager);
  const { model } = (await store.readOther(manager, schema)) ?? {};
  if (model === undefined)
    throw refusal(`the table ${table} has lost its rows, so drop the schema ${schema} with SQL`);
  return registeredIdOf(model) === id && model.name === own.name && homeOf(model) === homeOf(own);
}

/** Without CASCADE, PostgreSQL itself refuses if a view, a foreign key or a column needs an object. */
export async function dropUnlessNeeded(manager: EntityManager, schema: string): Promise<void> {
  const [{ tables, types }] = await manager.query<[{ tables: string; types: string | null }]>(
    `SELECT
      (SELECT string_agg(format('%I.%I', nspname, relname), ', ') FROM pg_class
        WHERE relnamespace = n.oid AND relkind IN ('r', 'p')) AS tables,
      (SELECT string_agg(format('%I.%I', nspname, typname), ', ') FROM pg_type
        WHERE typnamespace = n.oid AND typtype = 'e') AS types
      FROM pg_namespace n WHERE nspname = $1`,
    [schema],
  );
  await manager.query(`DROP TABLE ${tables}`);
  if (types !== null) await manager.query(`DROP TYPE ${types}`);
  await manager.query(`DROP SCHEMA ${quoteName(schema)}`);
  await dropParkedSchema(manager, schema);
}

/** The option `recreateTables`. Only a schema that was created with it is disposable. */
import type { EntityManager } from 'typeorm';
import { dropUnlessNeeded } from './drop-version.js';
import { homeOf, type ModelIdentity, type ModelRow } from './model-state.js';
import { stateTableIn, type ModelStore } from './model-store.js';
import { describeMismatch, quoteName } from './tables/index.js';

const DEPENDENT_OBJECTS_STILL_EXIST = '2BP01';

export function refuseInProduction(): void {
  if (process.env['NODE_ENV'] !== 'production') return;
  throw new Error(
    'the option recreateTables of MetadataReadModelModule drops tables at each start, so it must not ' +
      'be true while NODE_ENV is production',
  );
}

/** Drops the store's schemas if they are disposable and this model's. Returns true if it has. */
export async function dropIfDisposable(
  store: ModelStore,
  manager: EntityManager,
  stored: ModelRow,
  identity: ModelIdentity,
): Promise<boolean> {
  const isOwn = stored.name === identity.name && homeOf(stored) === homeOf(identity);
  if (stored.isDisposable !== true || !isOwn) return false;
  const { schema } = store.live;
  // A running instance locks its state before its tables, and the same order rules out a deadlock.
  await manager.query(`LOCK TABLE ${stateTableIn(schema)}`);
  await manager.query(`DROP SCHEMA IF EXISTS ${quoteName(store.build.schema)} CASCADE`);
  await dropUnlessNeeded(manager, schema).catch((cause: unknown) => {
    const { code, detail = '' } = cause as Partial<Record<'code' | 'detail', string>>;
    if (code !== DEPENDENT_OBJECTS_STILL_EXIST) throw cause;
    throw new Error(
      `recreateTables cannot drop the schema ${schema}: ${detail.replaceAll('\n', '; ')}. ` +
        'Drop what depends on it, or turn the option off',
      { cause },
    );
  });
  return true;
}

/** Returns why a running instance must leave its schema alone since a later one has recreated it, or null. */
export function describeReplacement({ live }: ModelStore, stored: ModelRow): string | null {
  if (stored.isDisposable !== true) return null;
  if (describeMismatch(stored.tables, live.describe()).length === 0) return null;
  return `another instance has recreated the schema ${live.schema} with other tables. Stop this instance, or set schemaPrefix`;
}

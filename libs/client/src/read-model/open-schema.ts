import type { ModelIdentity } from './model-state.js';
import type { ModelStore } from './model-store.js';
import { dropIfDisposable } from './recreate-tables.js';
import { describeRealSchema, isOfRealCluster, type SchemaLease } from './schema-lease.js';

export interface OpenSchemaOptions {
  readonly isOnMemoryMetad: boolean;
  readonly recreateTables: boolean;
  warn(message: string): void;
}

/** Opens the schema at the start of an instance. Throws if the instance must not use it. */
export async function openSchema(
  store: ModelStore,
  lease: SchemaLease,
  identity: ModelIdentity,
  options: OpenSchemaOptions,
): Promise<void> {
  const { schema } = store.live;
  if (options.isOnMemoryMetad) {
    const found = await store.transaction((manager) => store.findState(manager));
    if (found !== null && isOfRealCluster(found)) throw new Error(describeRealSchema(schema));
  }
  if (!options.recreateTables) {
    await store.open(identity);
    // The application now relies on the rows, so a later start with the option must keep them.
    if ((await store.read()).model.isDisposable === true)
      await store.update(['model'], ({ model }) => ({ model: { ...model, isDisposable: false } }));
    return;
  }
  await lease.waitUntilPermitted();
  await store.open(identity, (manager, stored) =>
    dropIfDisposable(store, manager, stored, identity),
  );
  if ((await store.read()).model.isDisposable === true) return;
  options.warn(
    `recreateTables keeps the schema ${schema}, because that was created or used without the option. ` +
      'Raise the version once to get a schema that it recreates',
  );
}

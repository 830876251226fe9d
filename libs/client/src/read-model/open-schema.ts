import { setTimeout as after } from 'node:timers/promises';
import { MetadError, type LineageReply } from '@metad/contract';
import { mayRetry, WATCH_REQUEST } from '../watch/watch-wire.js';
import type { ModelDefinition } from './model-definition.js';
import type { ModelClient } from './model-dependencies.js';
import { ModelLog } from './model-log.js';
import { positionOf, type ModelIdentity, type ModelState } from './model-state.js';
import type { ModelStore } from './model-store.js';
import { incarnationOf } from './positions.js';
import { dropSchemas, findReasonNotToDrop, findReasonToKeep } from './recreate-tables.js';
import { describeRealSchema, isOfRealCluster, type SchemaLease } from './schema-lease.js';

export interface OpenSchemaOptions {
  readonly isOnMemoryMetad: boolean;
  readonly recreateTables: boolean;
  readonly model: ModelDefinition;
  readonly client: ModelClient;
  /** Aborts when the model stops. */
  readonly signal: AbortSignal;
  warn(message: string): void;
}

const retryMs = 1_000;

function incarnationOfRows(state: ModelState | null): string | null {
  const position = state && positionOf(state.live);
  return position === null ? null : incarnationOf(position);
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
  // The cluster is asked outside the transaction, which would keep other instances from starting.
  const seen = await store.transaction((manager) => store.findState(manager));
  const asked = seen && findReasonToKeep(seen, identity) === null ? incarnationOfRows(seen) : null;
  const reasonNotToDrop =
    seen === null || asked === null
      ? null
      : await findReasonNotToDrop(seen, await readLineage(asked, options), (position) =>
          new ModelLog(options.client, options.model).mayHaveErasureAfter(position, options.signal),
        );
  const reasonToKeep = await store.open(identity, async (manager, stored) => {
    const isExamined = [null, asked].includes(incarnationOfRows(stored));
    const reason =
      findReasonToKeep(stored, identity) ??
      (isExamined ? reasonNotToDrop : 'another instance has just filled it');
    if (reason === null) await dropSchemas(store, manager);
    return reason;
  });
  if (reasonToKeep === null) return;
  options.warn(
    `recreateTables keeps the schema ${schema}, because ${reasonToKeep}. ` +
      'Raise the version once to get a schema that it recreates',
  );
}

/** Waits until the cluster answers, because only the cluster knows whether the rows may be dropped. */
async function readLineage(incarnation: string, options: OpenSchemaOptions): Promise<LineageReply> {
  const { client, signal } = options;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return (await client[WATCH_REQUEST]({ lineage: incarnation })) as LineageReply;
    } catch (error) {
      if (!(error instanceof MetadError) || !mayRetry(error)) throw error;
      if (attempt === 1)
        options.warn(`recreateTables waits for the cluster before it drops rows: ${error.message}`);
    }
    await after(retryMs, undefined, { signal });
  }
}

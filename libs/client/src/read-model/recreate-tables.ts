/**
 * The option `recreateTables`. Only a schema that was created with it is disposable, and only while the
 * log can reproduce its rows, or the rows are those of an unrelated cluster.
 */
import type { EntityManager } from 'typeorm';
import { parseLogPosition, type LineageReply } from '@metad/contract';
import { planContinuation } from './continuation.js';
import { dropUnlessNeeded } from './drop-version.js';
import { describeTrim, findIrreproducible } from './job-rules.js';
import {
  homeOf,
  positionOf,
  type FeedRow,
  type ModelIdentity,
  type ModelRow,
  type ModelState,
} from './model-state.js';
import { stateTableIn, type ModelStore } from './model-store.js';
import { receivedBy } from './received.js';
import { describeMismatch, quoteName } from './tables/index.js';

/** Only a restore creates an incarnation with an id of this length. */
const RESTORED_INCARNATION_LENGTH = 24;
const DEPENDENT_OBJECTS_STILL_EXIST = '2BP01';

export function refuseInProduction(): void {
  if (process.env['NODE_ENV'] !== 'production') return;
  throw new Error(
    'the option recreateTables of MetadataReadModelModule drops tables at each start, so it must not ' +
      'be true while NODE_ENV is production',
  );
}

/** Returns why the schema must stay although the option is set, or null. */
export function findReasonToKeep({ model }: ModelState, identity: ModelIdentity): string | null {
  if (model.name !== identity.name || homeOf(model) !== homeOf(identity))
    return 'it belongs to another model';
  return model.isDisposable === true ? null : 'it was created or used without that option';
}

/** Returns why the log cannot reproduce the rows, or null. `lineage` begins at their incarnation. */
export async function findReasonNotToDrop(
  { model, live }: ModelState,
  lineage: LineageReply,
  mayHaveErasureAfter: (position: string) => Promise<boolean>,
): Promise<string | null> {
  const position = positionOf(live);
  if (position === null) return null;
  if (lineage.restores === null) {
    // A restore under another cluster id forgets the incarnations of the original.
    const mayBeCopy = lineage.incarnation.length === RESTORED_INCARNATION_LENGTH;
    return mayBeCopy
      ? 'the cluster may have been restored from the one that its rows came from'
      : null;
  }
  const plan = planContinuation(live, position, lineage);
  if (plan.gap?.hasLostEvents === true)
    return 'the restored cluster lacks events that its rows contain';
  if (model.needs === 'records') return null;
  const trimmed = findTrim(live, lineage);
  if (trimmed !== null) return describeTrim(trimmed);
  if (plan.gap !== null) return 'a change of the layout has removed events that its rows contain';
  const irreproducible = findIrreproducible(live, plan);
  if (irreproducible !== null) return irreproducible;
  // Tables with a `start` were built by a replay that has omitted the events of the earlier erasures too.
  const hasErasure =
    live.start === undefined ? receivedBy(live).hasErasures : live.lastErasure !== undefined;
  return hasErasure || (await mayHaveErasureAfter(plan.position))
    ? 'a replay omits the events of erased records, which may have contributed to its rows'
    : null;
}

/** Returns the time of a horizon that has moved since the tables were built, or null. */
function findTrim({ start }: FeedRow, { incarnation, partitions }: LineageReply): string | null {
  const base = start === undefined ? null : parseLogPosition(start.position);
  const indexes: ReadonlyMap<number, number> | null =
    base?.incarnation === incarnation ? base.indexes : null;
  const moved = partitions.find(
    ({ partition, horizonIndex }) => horizonIndex > (indexes?.get(partition) ?? 0),
  );
  return moved?.horizonTime ?? null;
}

/** The caller holds the lock of the schema. */
export async function dropSchemas(store: ModelStore, manager: EntityManager): Promise<void> {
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
}

/** Returns why a running instance must leave its schema alone since a later one has recreated it, or null. */
export function describeReplacement({ live }: ModelStore, stored: ModelRow): string | null {
  if (stored.isDisposable !== true) return null;
  if (describeMismatch(stored.tables, live.describe()).length === 0) return null;
  return `another instance has recreated the schema ${live.schema} with other tables. Stop this instance, or set schemaPrefix`;
}

/**
 * An erasure is never parked, and it removes the parked events of its target. A model may remove a record's
 * rows only when it receives the deletion, so the erasure must make up for the deletions among those events.
 */
import { keyFieldsOf, type KindDeclaration } from '@metad/kinds';
import type { ChangeMessage, ErasureMessage } from '../../watch/watch-types.js';
import { mayConcern } from '../erased-reports.js';
import type { FeedTransaction } from '../feed-checkpoints.js';
import type { RecordMessage } from '../model-caller.js';
import type { ModelDefinition } from '../model-definition.js';
import { isNamespaceColumn } from '../model-entities.js';
import type { ParkedNamespace } from '../model-state.js';
import { quoteName, type Tables, type TableSet } from '../tables/index.js';
import type { ParkedEvents } from './parked-events.js';
import { withParked } from './parked-namespaces.js';

const ERASED_ERROR = 'an erasure has removed the text of the error, which the next retry renews';

const replacements = new WeakSet<RecordMessage>();

/** Returns true for a message that `eraseParked` has returned. */
export const replacesParkedEvents = (message: RecordMessage): boolean => replacements.has(message);

/** Applies an erasure to a parked namespace, and returns the messages that the model must receive for it. */
export async function eraseParked(
  transaction: FeedTransaction,
  parked: ParkedNamespace,
  erasure: ErasureMessage,
  { events, model }: { readonly events: ParkedEvents; readonly model: ModelDefinition },
): Promise<RecordMessage[]> {
  const { count, deletion } = await events.erase(transaction.manager, erasure);
  const left = erasure.kind === null ? 0 : parked.events - count;
  transaction.row = withParked(transaction.row, { ...withoutError(parked, erasure), events: left });
  const messages = [...(deletion === null ? [] : [withoutValues(deletion, model)]), { ...erasure }];
  for (const message of messages) replacements.add(message);
  return messages;
}

/** Takes the place of the deletions that the erasure of a parked namespace has removed. */
export async function deleteRowsOf(
  namespace: string,
  tables: Tables,
  { definitions }: TableSet,
): Promise<void> {
  const manager = await tables.manager();
  for (const { path, keyColumns } of definitions) {
    for (const { name, metadata } of keyColumns) {
      // The key of a junction table has the entities' columns under other names.
      if (!isNamespaceColumn(metadata) && !isNamespaceColumn(metadata.referencedColumn)) continue;
      await manager.query(`DELETE FROM ${path} WHERE ${quoteName(name)}::text = $1`, [namespace]);
    }
  }
}

/** A handler's error can quote any record of its namespace. */
function withoutError(parked: ParkedNamespace, erasure: ErasureMessage): ParkedNamespace {
  const { failure, namespace } = parked;
  if (!mayConcern(failure, erasure))
    return { ...parked, failure: { ...failure, message: ERASED_ERROR } };
  const place = { record: null, position: null, namespace, key: '' };
  return {
    ...parked,
    failure: { ...place, message: ERASED_ERROR, time: failure.time },
    retryAt: 0,
  };
}

/** Returns a deletion as a watch delivers it after the erasure of its record. */
function withoutValues(deletion: ChangeMessage, { kinds }: ModelDefinition): ChangeMessage {
  const { event, type, kind, namespace, id, position, previous, time } = deletion;
  const { before, intent, cause } = deletion;
  const data = keyFieldsOf(kinds.get(kind) as KindDeclaration, id) ?? {};
  const address = { kind, namespace, id };
  return {
    event,
    type,
    ...address,
    position,
    previous,
    time,
    data,
    record: null,
    commandId: null,
    actor: null,
    erased: true,
    ...(before && {
      before: {
        ...address,
        version: before.version,
        createdAt: before.createdAt,
        updatedAt: before.updatedAt,
        data,
      },
    }),
    ...(intent && { intent: { ...intent, input: {} } }),
    ...(cause && { cause }),
  };
}

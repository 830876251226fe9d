// The rules of `reconciled`, `finalizers` and `cascade` that depend on one record alone.
import {
  formatIsoTime,
  reject,
  type Decision,
  type DomainEvent,
  type JsonRecordData,
} from '@metad/eventsourcing';
import type { LogTime } from '@metad/foundation';
import { finalizersOf, isBeingDeleted, recordKeyOf, type KindDeclaration } from '../../index.js';
import { withoutUndeclaredNestedFields } from '../removed-fields.js';
import {
  hasSameDesiredState,
  nextVersionOf,
  putEventOf,
  withManagedValues,
  type ManagedRecordState,
} from './managed-values.js';

/** Replaces the status in `data` with the stored one, if the record exists and is reconciled. */
export function withStoredStatus(
  kind: KindDeclaration,
  stored: JsonRecordData | null,
  data: JsonRecordData,
): JsonRecordData {
  if (kind.reconciled !== true || stored === null || !('status' in kind.fields)) return data;
  const { status: _status, ...others } = data;
  const { status } = stored;
  if (status === undefined) return others;
  return { ...others, ...withoutUndeclaredNestedFields({ status }, kind) };
}

/** Adds the stored status of a reconciled record to the data of a put that omits it. */
export const withOmittedStatus: typeof withStoredStatus = (kind, stored, data) =>
  data['status'] === undefined ? withStoredStatus(kind, stored, data) : data;

/** Returns a rejection if `after` changes the desired state of a record that is being deleted. */
export function checkChangeDuringDeletion(
  kind: KindDeclaration,
  before: JsonRecordData | null,
  after: JsonRecordData,
): Decision<never> | null {
  if (before === null || !isBeingDeleted(kind, before)) return null;
  if (hasSameDesiredState(kind, before, after)) return null;
  return rejectAsBeingDeleted(kind, before, 'only its status can change');
}

export function rejectAsBeingDeleted(
  kind: KindDeclaration,
  stored: JsonRecordData,
  consequence: string,
): Decision<never> {
  const message = `${kind.kind} ${recordKeyOf(kind, stored)} is being deleted, so ${consequence}`;
  return reject('RULE_VIOLATED', 'being-deleted', message, { finalizers: stored['finalizers'] });
}

/** Gives a reconciled record a new generation, which wakes its reconcilers. */
export function withNewGeneration(
  kind: KindDeclaration,
  state: Pick<ManagedRecordState, 'version' | 'nextVersion'>,
  data: JsonRecordData,
): JsonRecordData {
  if (kind.reconciled !== true) return data;
  const { lastError: _lastError, ...others } = data;
  return { ...(kind.lastError === true ? others : data), generation: nextVersionOf(state) };
}

/** Returns the event with which a record shows that a child which it includes has been edited. */
export const childEditEventOf = (
  kind: KindDeclaration,
  { value, version }: { readonly value: JsonRecordData; readonly version: number },
  nextVersion: number,
): DomainEvent => putEventOf(kind, withNewGeneration(kind, { version, nextVersion }, value));

/** Returns the data of an existing record once its deletion has begun. */
export const withDeletionBegun = (
  kind: KindDeclaration,
  state: ManagedRecordState,
  now: LogTime,
  finalizers: readonly string[],
): JsonRecordData => ({
  ...withNewGeneration(kind, state, withManagedValues(kind, state, state.value as JsonRecordData)),
  deletingAt: formatIsoTime(now),
  finalizers,
});

export const owedFinalizers = (stored: JsonRecordData): readonly string[] =>
  (stored['finalizers'] as readonly string[] | undefined) ?? [];

/** Returns a rejection if `finalizer` is unknown or the record's deletion has not begun. */
export function checkFinalizer(
  kind: KindDeclaration,
  stored: JsonRecordData,
  finalizer: string,
): Decision<never> | null {
  const finalizers = finalizersOf(kind);
  if (!finalizers.includes(finalizer) && !owedFinalizers(stored).includes(finalizer)) {
    const message = `the kind ${kind.kind} has no finalizer ${finalizer}; it has ${finalizers.join(', ')}`;
    return reject('INVALID_ARGUMENT', 'known-finalizer', message, { finalizers });
  }
  if (isBeingDeleted(kind, stored)) return null;
  const message = `${kind.kind} ${recordKeyOf(kind, stored)} is not being deleted; delete it first`;
  return reject('RULE_VIOLATED', 'not-being-deleted', message);
}

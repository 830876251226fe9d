// The rules of `finalizers` that depend on more than one record and its declaration.
import { rejection, type Rejection, type StoredRecord } from '@metad/eventsourcing';
import { finalizersOf, isBeingDeleted } from '@metad/kinds';
import type { KindDefinition } from '@metad/kinds/rules';

/** Returns a rejection if `parent` accepts no new child because it is being deleted. */
export function checkNewChild(
  { declaration }: KindDefinition,
  { kind, key, value }: StoredRecord,
): Rejection | null {
  if (!isBeingDeleted(declaration, value)) return null;
  const message = `${kind} ${key} is being deleted, so it accepts no new child`;
  return rejection('RULE_VIOLATED', 'being-deleted', message, { finalizers: value['finalizers'] });
}

/**
 * Rejects the beginning of a deletion while a pending change removes a finalizer. The record must
 * owe that finalizer if the change is rejected, and must not owe it if the change is committed.
 */
export function checkDeletionMayBegin(
  { kind, declaration, next }: KindDefinition,
  before: StoredRecord,
  after: StoredRecord,
): Rejection | null {
  if (!next) return null;
  if (isBeingDeleted(declaration, before.value) || !isBeingDeleted(declaration, after.value)) {
    return null;
  }
  const kept = finalizersOf(next.declaration);
  const finalizer = (after.value['finalizers'] as string[]).find((name) => !kept.includes(name));
  if (finalizer === undefined) return null;
  const message = `the finalizer ${finalizer} is being removed from the kind ${kind}; repeat the deletion when that change has finished`;
  return rejection('RULE_VIOLATED', 'finalizer-being-removed', message, { finalizer });
}

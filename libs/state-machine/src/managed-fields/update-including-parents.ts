import type { JsonRecordData, RecordChange } from '@metad/eventsourcing';
import { isBeingDeleted } from '@metad/kinds';
import { childEditEventOf, isEdit, type KindRegistry } from '@metad/kinds/rules';
import { applyUnchecked } from '../apply-unchecked.js';
import type { RecordAddress } from '../next-record.js';
import type { RecordStore } from '../records/record-store.js';
import type { EntryExecution } from '../state/entry-execution.js';
import { CHILD_ORIGIN } from '../state/origins.js';

/**
 * Gives each record a new version and generation whose included children the entry has edited, and
 * continues upwards. It must run once, after the entry's last step, so that a precondition on a parent
 * holds in every step. Returns true if it has changed a record.
 *
 * A parent shares the partition key of its children, so their lock covers it. A parent that is being
 * deleted is skipped, which spares a cascade these changes.
 */
export function updateIncludingParents(
  registry: KindRegistry,
  store: RecordStore,
  execution: EntryExecution,
): boolean {
  const { includingParents } = store;
  const { changes } = execution;
  if (!includingParents.includesAny(changes)) return false;
  const due = new Map<string, RecordAddress>();
  const addParentOf = (
    kind: string,
    namespace: string,
    data: JsonRecordData,
    change?: RecordChange,
  ): void => {
    const parent = includingParents.parentOf(kind, data);
    if (parent === null) return;
    const name = `${parent.kind.kind}/${namespace}/${parent.key}`;
    if (due.has(name) || (change && !isEditIn(registry, change, execution))) return;
    due.set(name, { kind: parent.kind, namespace, key: parent.key });
  };
  const count = changes.length;
  for (const change of changes)
    addParentOf(
      change.kind,
      change.namespace,
      (change.after ?? change.before)?.value ?? {},
      change,
    );
  // The iteration also visits the parents that it adds.
  for (const address of due.values()) {
    const { kind, declaration } = address.kind;
    const stored = store.get(kind, address.namespace, address.key);
    if (stored === null || isBeingDeleted(declaration, stored.value)) continue;
    const event = childEditEventOf(declaration, stored, execution.version + 1);
    applyUnchecked(store, address, stored, event, execution);
    addParentOf(kind, address.namespace, stored.value);
  }
  if (changes.length === count) return false;
  execution.addOrigin(CHILD_ORIGIN, count);
  return true;
}

function isEditIn(
  registry: KindRegistry,
  { kind, before, after }: RecordChange,
  { keepsValues }: EntryExecution,
): boolean {
  const declaration = registry.kind(kind)?.declaration;
  // The removal of a kind deletes its records with the `meta` of a rewrite.
  if (declaration === undefined || (keepsValues && after !== null)) return false;
  return isEdit(declaration, before?.value ?? null, after?.value ?? null);
}

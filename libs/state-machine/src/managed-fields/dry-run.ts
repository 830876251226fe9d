import type { RecordChange, StoredRecord } from '@metad/eventsourcing';
import { withoutManagedFields } from '@metad/kinds';
import { hasManagedFields, type KindRegistry } from '@metad/kinds/rules';

/**
 * Returns the number of bytes by which the changes enlarge the managed fields of existing records.
 * Quotas exempt that growth. It excludes `lastError`, whose text a client chooses.
 */
export function managedGrowthOf(registry: KindRegistry, changes: readonly RecordChange[]): number {
  let growth = 0;
  for (const { kind, before, after } of changes) {
    const declaration = registry.kind(kind)?.declaration;
    if (before === null || after === null || !declaration || !hasManagedFields(declaration))
      continue;
    // The other managed fields are ASCII, so their length equals their size.
    const bytesOf = ({ value: { lastError: _, ...value } }: StoredRecord): number =>
      JSON.stringify(value).length -
      JSON.stringify(withoutManagedFields(declaration, value)).length;
    growth += bytesOf(after) - bytesOf(before);
  }
  return growth;
}

/**
 * Orders the changes of a single command so that its own record comes last, after the parent whose
 * remainders it changes. A caller can then take the last change as the command's.
 */
export function withParentFirst(changes: readonly RecordChange[]): RecordChange[] {
  const isOwn = ({ kind }: RecordChange): boolean => kind === changes[0]?.kind;
  return [...changes.filter((change) => !isOwn(change)), ...changes.filter(isOwn)];
}

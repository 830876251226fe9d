import { keyIdsOfFields, secretFieldNames } from '@metad/kinds';
import type { PartitionStateMachine } from '@metad/state-machine';

/**
 * Returns the ids of the keys that seal the current values of a partition's secret fields. The backup
 * as a whole can need more keys, such as those that a rotation has retired.
 */
export function findNeededFieldKeys({ kinds, records }: PartitionStateMachine): Set<string> {
  const ids = new Set<string>();
  if (!kinds.registry.hasSecrets) return ids;
  const fields = new Map(
    kinds.registry.kinds.map(({ kind, declaration }) => [kind, secretFieldNames(declaration)]),
  );
  for (const { kind, value } of records.records())
    for (const id of keyIdsOfFields(value, fields.get(kind) ?? [])) ids.add(id);
  return ids;
}

import { isSealedText, keyIdOfSealedText, secretFieldNames } from '@metad/kinds';
import type { PartitionStateMachine } from '@metad/state-machine';

/** Returns the ids of the keys that seal the current values of a partition's secret fields. */
export function findNeededFieldKeys({ kinds, records }: PartitionStateMachine): Set<string> {
  const ids = new Set<string>();
  if (!kinds.registry.hasSecrets) return ids;
  const fields = new Map(
    kinds.registry.kinds.map(({ kind, declaration }) => [kind, secretFieldNames(declaration)]),
  );
  for (const record of records.records()) {
    const values = (fields.get(record.kind) ?? []).map((field) => record.value[field]);
    for (const text of values.filter(isSealedText)) ids.add(keyIdOfSealedText(text));
  }
  return ids;
}

import { invalidFieldError } from '@metad/contract';
import type { ErasureScope } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import {
  countRecordsInScope,
  Descendants,
  encodeJsonLogEntry,
  isInErasureScope,
  lockKeyOfRecord,
  requireNoRecords,
  unknownTargetError,
} from '@metad/state-machine';
import { requireNamespace } from '../../namespace-name.js';
import type { MemoryPartitions } from './memory-partitions.js';

export function trimHistory(state: MemoryPartitions): void {
  for (const partition of state.partitions())
    state.apply(partition, encodeJsonLogEntry('retain', state.stamp(), { through: 'now' }));
}

/** Appends `erase` entries for the target and its descendants to each partition that can hold them. No part may be open. */
export function eraseHistory(
  state: MemoryPartitions,
  { namespace, kind, id }: { namespace: string; kind?: string; id?: string },
): void {
  requireNamespace(namespace);
  if ((kind === undefined) !== (id === undefined))
    throw invalidFieldError('id', 'must be given together with kind');
  const scope =
    kind === undefined || id === undefined ? { namespace } : { namespace, kind, key: id };
  const partitions = partitionsInScope(state, scope);
  const counts = partitions.map((one) => countRecordsInScope(state.machine(one).records, scope));
  requireNoRecords(scope, counts, []);
  const erasures = partitions.map(
    (partition) => [partition, findDescendants(state, partition, scope)] as const,
  );
  const isKnown = erasures.some(
    ([partition, descendants]) => descendants.length > 0 || hasHistory(state, partition, scope),
  );
  if (!isKnown && !hasReadModels(state, namespace)) throw unknownTargetError(scope);
  for (const [partition, descendants] of erasures) {
    for (const target of [...descendants, scope]) {
      const payload = { scope: target, now: false };
      state.apply(partition, encodeJsonLogEntry('erase', state.stamp(), payload));
    }
  }
}

const hasHistory = (
  state: MemoryPartitions,
  partition: PartitionId,
  scope: ErasureScope,
): boolean =>
  state.after(partition).some(({ changes }) => changes.some((one) => isInErasureScope(scope, one)));

const hasReadModels = (state: MemoryPartitions, namespace: string): boolean =>
  state.partitions().some((partition) => {
    const { models } = state.machine(partition).readers;
    return models.list(namespace).length > 0 || models.hasModelOverAll();
  });

/** Returns the deleted descendants of a record. Throws RULE_VIOLATED if one still exists. */
function findDescendants(
  state: MemoryPartitions,
  partition: PartitionId,
  { namespace, kind, key }: ErasureScope,
): readonly ErasureScope[] {
  if (kind === undefined || key === undefined) return [];
  const descendants = new Descendants(state.now.declarations, { namespace, kind, key });
  for (const record of state.machine(partition).records.records(null, namespace))
    descendants.rejectExisting(record);
  for (const entry of state.after(partition)) descendants.addEntry(entry);
  return descendants.list();
}

/** The records of a removed kind may have been in any partition of their namespace. */
function partitionsInScope(
  state: MemoryPartitions,
  { namespace, kind, key }: ErasureScope,
): readonly PartitionId[] {
  const { registry } = state.now;
  const declaration = kind === undefined ? undefined : registry.kind(kind)?.declaration;
  if (declaration === undefined || key === undefined)
    return state.partitionsOf(null, namespace) ?? state.partitions();
  const partitionKey = lockKeyOfRecord(registry, declaration.kind, namespace, key);
  if (partitionKey === null)
    throw invalidFieldError('id', `must have the form ${declaration.key.join('/')}`);
  return [state.map.partitionOf(partitionKey, true, namespace)];
}

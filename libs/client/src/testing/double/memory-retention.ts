import { invalidFieldError } from '@metad/contract';
import type { ErasureScope } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import {
  countRecordsInScope,
  encodeJsonLogEntry,
  lockKeyOfRecord,
  requireNoRecords,
} from '@metad/state-machine';
import { requireNamespace } from '../../namespace-name.js';
import type { MemoryPartitions } from './memory-partitions.js';

export function trimHistory(state: MemoryPartitions): void {
  for (const partition of state.partitions())
    state.apply(partition, encodeJsonLogEntry('retain', state.stamp(), { through: 'now' }));
}

/** Appends an `erase` entry to each partition that can hold the target. No part may be open. */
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
  for (const partition of partitions)
    state.apply(partition, encodeJsonLogEntry('erase', state.stamp(), { scope, now: false }));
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

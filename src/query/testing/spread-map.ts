import type { PartitionId } from '@metad/foundation';
import type { RecordLookup } from '@metad/reads';

/** Returns a `RecordLookup.map` without gathered namespaces, which routes keys as a test says. */
export const spreadMap =
  (partitionOf: (key: string) => PartitionId, generation = 1): RecordLookup['map'] =>
  () => ({
    generation,
    partitionOf,
    partitionsOf: (keys) => keys && keys.map((key) => partitionOf(key)),
    isGathered: () => false,
  });

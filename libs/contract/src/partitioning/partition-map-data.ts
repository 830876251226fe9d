import type { PartitionId } from '@metad/foundation';
import type { GatheredNamespaces } from './layout.js';

/** A range [start, end) of the hash space that belongs to one partition. */
export interface HashRange {
  readonly start: number;
  readonly end: number;
  readonly partition: PartitionId;
}

/** The partition map as plain JSON. Clients use it to route requests to partitions. */
export interface PartitionMapData {
  /** Version of this JSON format. */
  readonly format: 1;
  /** Incremented on every change of the partition map. */
  readonly generation: number;
  /** Sorted hash ranges that cover [0, 2³¹) without gaps or overlaps. */
  readonly ranges: readonly HashRange[];
  /** The namespaces to which the ranges do not apply key by key. Absent if there are none. */
  readonly gathered?: GatheredNamespaces;
}

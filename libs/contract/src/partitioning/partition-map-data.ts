import type { PartitionId } from '@metad/foundation';

/** Points [start, end) belong to `partition`. */
export interface PointRange {
  readonly start: number;
  readonly end: number;
  readonly partition: PartitionId;
}

/** What a client routes by: plain JSON. */
export interface PartitionMapData {
  /** Version of this layout. */
  readonly format: 1;
  /** +1 on every change of the map. */
  readonly generation: number;
  /** Cover [0, 2³¹) without gap or overlap, in order. */
  readonly ranges: readonly PointRange[];
}

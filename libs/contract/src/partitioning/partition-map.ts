import { invariant, partitionId } from '@metad/foundation';
import type { PartitionId } from '@metad/foundation';
import type { PartitionMapData, PointRange } from './partition-map-data.js';
import { POINTS } from './routing-key.js';
import type { Point } from './routing-key.js';

/** Which partition owns a point. Immutable. */
export class PartitionMap {
  /** First points of the ranges, for the binary search. */
  private readonly starts: Float64Array;
  private readonly ids: readonly PartitionId[];

  private constructor(readonly data: PartitionMapData) {
    this.starts = Float64Array.from(data.ranges, (range) => range.start);
    this.ids = [...new Set(data.ranges.map(({ partition }) => partition))].sort((a, b) => a - b);
  }

  /** Checks the data's shape; throws `InvariantViolation` on a gap or overlap. */
  static from(data: PartitionMapData): PartitionMap {
    let end = 0;
    for (const range of data.ranges) {
      invariant(range.start === end && range.end > range.start, 'ranges follow without gap');
      end = range.end;
    }
    invariant(end === POINTS, 'ranges cover every point');
    return new PartitionMap(data);
  }

  /**
   * The points in equal shares; the first (2³¹ mod n) ranges are one point longer. Every node
   * computes the same map from the number of partitions that the cluster began with.
   */
  static ofEqualShares(partitions: number): PartitionMap {
    invariant(partitions >= 1, 'a cluster has at least one user partition');
    const length = Math.floor(POINTS / partitions);
    const longer = POINTS % partitions;
    let start = 0;
    const ranges = Array.from({ length: partitions }, (_, at): PointRange => {
      const end = start + length + (at < longer ? 1 : 0);
      const range = { start, end, partition: partitionId(at + 1) };
      start = end;
      return range;
    });
    return PartitionMap.from({ format: 1, generation: 1, ranges });
  }

  get generation(): number {
    return this.data.generation;
  }

  /** The owner of a point. */
  ownerOf(point: Point): PartitionId {
    return this.rangeOf(point).partition;
  }

  rangeOf(point: Point): PointRange {
    let low = 0;
    let high = this.starts.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.starts[middle] as number) <= point) low = middle;
      else high = middle - 1;
    }
    return this.data.ranges[low] as PointRange;
  }

  /** User partitions in order. */
  partitions(): readonly PartitionId[] {
    return this.ids;
  }
}

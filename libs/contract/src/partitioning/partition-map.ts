import { invariant, asPartitionId } from '@metad/foundation';
import type { PartitionId } from '@metad/foundation';
import type { PartitionMapData, HashRange } from './partition-map-data.js';
import { HASH_SPACE_SIZE, getPartitionKey, getPrefixPartitionKey } from './routing-key.js';
import type { RoutingKeyHash } from './routing-key.js';
import { OTHER_NAMESPACES, type Layout } from './layout.js';

/**
 * An immutable map from records to partitions. A record of a *spread* namespace belongs to the owner
 * of its partition key's point in the hash space. A *gathered* namespace lies in one partition.
 */
export class PartitionMap {
  /** The start of each hash range, for binary search. */
  private readonly starts: Float64Array;
  private readonly ids: readonly PartitionId[];
  private readonly gathered: ReadonlyMap<string, boolean | number>;

  private constructor(readonly data: PartitionMapData) {
    this.starts = Float64Array.from(data.ranges, (range) => range.start);
    this.ids = [...new Set(data.ranges.map(({ partition }) => partition))].sort((a, b) => a - b);
    this.gathered = new Map(Object.entries(data.gathered ?? {}));
  }

  /** Creates a partition map. Throws `InvariantViolation` if the ranges have a gap or overlap. */
  static from(data: PartitionMapData): PartitionMap {
    let end = 0;
    for (const range of data.ranges) {
      invariant(
        range.start === end && range.end > range.start,
        'partition ranges must be contiguous',
      );
      end = range.end;
    }
    invariant(end === HASH_SPACE_SIZE, 'partition ranges must cover the whole hash space');
    return new PartitionMap(data);
  }

  /**
   * Divides the hash space into `n` equal ranges, of which the first (2³¹ mod n) are one point
   * longer. Every node computes the same map from the cluster's initial number of partitions.
   */
  static withEqualRanges(partitions: number): PartitionMap {
    invariant(partitions >= 1, 'a cluster has at least one user partition');
    const length = Math.floor(HASH_SPACE_SIZE / partitions);
    const longer = HASH_SPACE_SIZE % partitions;
    let start = 0;
    const ranges = Array.from({ length: partitions }, (_, at): HashRange => {
      const end = start + length + (at < longer ? 1 : 0);
      const range = { start, end, partition: asPartitionId(at + 1) };
      start = end;
      return range;
    });
    return PartitionMap.from({ format: 1, generation: 1, ranges });
  }

  static fromLayout({ partitions, gathered }: Layout): PartitionMap {
    const spread = PartitionMap.withEqualRanges(partitions);
    return gathered === undefined ? spread : new PartitionMap({ ...spread.data, gathered });
  }

  get generation(): number {
    return this.data.generation;
  }

  /** Returns the partition of a gathered namespace, or null for a spread one. */
  gatheredPartition(namespace: string): PartitionId | null {
    return this.isGathered(namespace) ? this.homeOf(namespace) : null;
  }

  /** Returns the partition that has a namespace's named readers, and its records if it is gathered. */
  homeOf(namespace: string): PartitionId {
    const place = this.placeOf(namespace);
    if (typeof place === 'number') return asPartitionId(place);
    return this.ownerOf(pointOfNamespace(namespace));
  }

  isGathered(namespace: string): boolean {
    return this.placeOf(namespace) !== false;
  }

  /**
   * Returns the partition of a record. Normally only the part of `key` before its last slash is
   * hashed. If `isPrefix` is true, `key` consists of that part alone, so all of it is hashed.
   */
  partitionOf(key: string, isPrefix: boolean, namespace: string): PartitionId {
    return (
      this.gatheredPartition(namespace) ??
      this.ownerOf(isPrefix ? getPrefixPartitionKey(key) : getPartitionKey(key))
    );
  }

  /**
   * Returns the partitions that can hold the records with one of the partition keys, or null if all
   * can. A null argument selects all keys or all namespaces.
   */
  partitionsOf(keys: readonly string[] | null, namespace: string | null): PartitionId[] | null {
    if (namespace === null && this.gathered.size > 0) return null;
    const gathered = namespace === null ? null : this.gatheredPartition(namespace);
    if (gathered !== null) return [gathered];
    return keys && [...new Set(keys.map((key) => this.ownerOf(getPrefixPartitionKey(key))))];
  }

  /** Returns the partition that owns a point of the hash space. */
  ownerOf(point: RoutingKeyHash): PartitionId {
    return this.rangeOf(point).partition;
  }

  rangeOf(point: RoutingKeyHash): HashRange {
    let low = 0;
    let high = this.starts.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.starts[middle] as number) <= point) low = middle;
      else high = middle - 1;
    }
    return this.data.ranges[low] as HashRange;
  }

  /** Returns the ids of all partitions except the system partition, in ascending order. */
  partitions(): readonly PartitionId[] {
    return this.ids;
  }

  private placeOf(namespace: string): boolean | number {
    const { gathered } = this;
    if (gathered.size === 0) return false;
    return gathered.get(namespace) ?? gathered.get(OTHER_NAMESPACES) ?? false;
  }
}

/** The last hash is cached, because every step of a gathered command needs it. */
let last: { readonly namespace: string; readonly point: RoutingKeyHash } | undefined;

function pointOfNamespace(namespace: string): RoutingKeyHash {
  if (last?.namespace !== namespace)
    last = { namespace, point: getPrefixPartitionKey(`namespaces/${namespace}`) };
  return last.point;
}

// The rules for a probe, which asks on a watch subject for the partitions that are unavailable.
import {
  ALL_NAMESPACES,
  invalidFieldError,
  MetadError,
  type PartitionMap,
  type ProbeReply,
} from '@metad/contract';
import type { PartitionId } from '@metad/foundation';

/** Throws INVALID_ARGUMENT if a probe has a further field. */
export function checkProbeRequest(request: object): void {
  const other = Object.keys(request).find((field) => field !== 'probe');
  if (other !== undefined) throw invalidFieldError(other, 'cannot be combined with probe');
}

/**
 * Throws NO_LEADER if no partition is available. The node itself is then probably cut off, and its
 * answer would say nothing about the partitions.
 */
export function createProbeReply(
  namespace: string,
  unavailable: readonly PartitionId[],
  map: PartitionMap,
): ProbeReply {
  if (namespace !== ALL_NAMESPACES || unavailable.length === 0) return { unavailable };
  if (unavailable.length < map.partitions().length) return { unavailable, map: map.data };
  throw new MetadError('NO_LEADER', 'this node reaches the leader of no partition; retry', {
    retryAfterMs: 250,
  });
}

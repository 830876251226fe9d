import type { PartitionId } from '@metad/foundation';

/**
 * The partition that stores the cluster's own state. It is defined apart from the providers so that
 * `metactl` can import it without loading Nest.
 */
export const SYSTEM_PARTITION = 0 as PartitionId;

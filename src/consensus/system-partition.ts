import type { PartitionId } from '@metad/foundation';

/**
 * Id of the system partition, which stores the cluster's members, kinds and quotas. The constant
 * has its own file so that `metactl` can import it without loading Nest.
 */
export const SYSTEM_PARTITION = 0 as PartitionId;

import type { PartitionId } from '@metad/foundation';

/** Id of the system partition, which stores the cluster's members, kinds and quotas. */
export const SYSTEM_PARTITION = 0 as PartitionId;

import type { PartitionMapData } from './partitioning/partition-map-data.js';

/** The reply to `{"probe": true}` on a watch subject. */
export interface ProbeReply {
  /** The partitions of the subject's namespace of which the node cannot take a linearizable snapshot now. */
  readonly unavailable: readonly number[];
  /** Says which namespaces those partitions hold. Only on the subjects of `_all`, and only if there are any. */
  readonly map?: PartitionMapData;
}

/** Derives the status of the cluster from the nodes' reports, for metactl and the dashboard. */
export { NAMESPACE_ERASURE_KIND } from './namespace-erasure.js';
export {
  latestBackupFailures,
  latestBackupVerifications,
  latestReportedBackupTime,
} from './newest-backup.js';
export { buildOpenTransactionViews, type OpenTransactionView } from './open-transactions.js';
export { buildPartitionViews } from './partition-views.js';
export { reportedPlacement, summarizePlacement } from './placement-view.js';
export {
  describeMoveStep,
  describeMoveChange,
  startedMovesFirst,
  maxReplicaLag,
} from './replica-moves.js';
export { describeSlowness } from './slowness.js';
export {
  LEADERS_ARE_GATHERED_NOTE,
  PARTITION_PROBLEMS,
  type ReplicaMoveView,
  type ClusterPlacementView,
  type PartitionProblem,
  type PartitionView,
  type ReplicaView,
} from './views.js';

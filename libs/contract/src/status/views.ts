import type { ClusterReplicasReply } from '../admin/cluster-replies.js';
import type { RaftGroupMembership, ReplicaStatusTuple } from '../node-report/index.js';

export type ReplicaMoveView = ClusterReplicasReply['items'][number];

export interface ClusterPlacementView {
  readonly factor: ClusterReplicasReply['factor'];
  /** Number of partitions that have a running or planned move. */
  readonly moving: number;
  /** The replica moves to display, up to a limit. Running moves come before planned ones. */
  readonly moves: readonly ReplicaMoveView[];
}

/** What an operator who transfers a leadership must know while a node reports `gathersLeaders`. */
export const LEADERS_ARE_GATHERED_NOTE =
  'This transfer does not last: under light load, the cluster moves all leaders to one node within ' +
  'seconds. Drain a node to move them off it, or set METAD_LEADERS=apart.';

/** The problems that a partition can have, most severe first. */
export const PARTITION_PROBLEMS = [
  'diverged',
  'no-leader',
  'replica-stopped',
  'no-quorum-margin',
  'too-few-voters',
  'replica-away',
  'replica-installing',
  'lagging',
] as const;

export type PartitionProblem = (typeof PARTITION_PROBLEMS)[number];

export interface PartitionView extends RaftGroupMembership {
  readonly partition: number;
  readonly leader: string | null;
  readonly term: number;
  readonly commit: number;
  /** The partition's replicas: voters first, then learners. */
  readonly replicas: readonly ReplicaView[];
  readonly problems: readonly PartitionProblem[];
}

export interface ReplicaView {
  readonly node: string;
  /** The replica's Raft role, or null if its node did not report the replica. */
  readonly role: ReplicaStatusTuple[1] | null;
  readonly state: ReplicaStatusTuple[5] | null;
  readonly applied: number;
  /** Number of committed entries that this replica has not applied yet. */
  readonly lag: number;
  /** True for a learner that a move has added. Such a replica is expected to be behind. */
  readonly isIncoming?: true;
  readonly reason: string | null;
}

/** Where the replicas of one user partition are, and where they are moving. */
export interface PartitionReplicasReply {
  readonly partition: number;
  /** The nodes that had a complete replica when the last move settled. */
  readonly replicas: readonly string[];
  /** The nodes that will hold the partition after all planned moves. */
  readonly target: readonly string[];
  /** Absent if no node reports that it leads the partition. */
  readonly leader?: string | undefined;
  /** True if a move is running or planned. */
  readonly moving: boolean;
  /**
   * What a moving partition is doing:
   *
   * - `planned`: the next move has not started.
   * - `no-leader`: the move cannot continue until the partition has a leader.
   * - `catching-up`: a new replica is receiving the records and the recent log.
   * - `changing-voters`: the Raft group is changing its members.
   * - `copying-history`: a new replica is copying the older history.
   * - `settling`: the leader is reporting the end of the move.
   * - `awaiting-replacement`: a replica is reserved for a replaced node that has not joined yet.
   */
  readonly step?:
    | 'planned'
    | 'no-leader'
    | 'catching-up'
    | 'changing-voters'
    | 'copying-history'
    | 'settling'
    | 'awaiting-replacement'
    | undefined;
  /** The nodes that the step is waiting for. */
  readonly waitingFor?: readonly string[] | undefined;
  /** How many log entries the new replica has in the current step, out of `total`. */
  readonly progress?: { readonly done: number; readonly total: number } | undefined;
}

/** The replication factor and the placement of every user partition. */
export interface ClusterReplicasReply {
  readonly factor: 'all' | 3 | 5;
  /** True if no partition is moving. In a dry run, true if no partition would move. */
  readonly settled: boolean;
  readonly items: readonly PartitionReplicasReply[];
}

/** The reply to `log.copies`. */
export interface HistoryCopies {
  /** The lowest number of copies among all partitions. */
  readonly copies: number;
  readonly wanted: number;
  /** The members that did not answer. Their copies are not counted. */
  readonly unanswered: readonly string[];
  readonly items: readonly {
    readonly partition: number;
    /** The number of members that have the partition's least replicated entry. */
    readonly copies: number;
    /** The members that answered and lack part of the partition's history. */
    readonly incomplete: readonly string[];
  }[];
}

export interface FeatureLevelRaiseResult {
  readonly outcome: 'raised' | 'unchanged';
  readonly before: number;
  readonly featureLevel: number;
  /** Descriptions of the features that the new feature level enables. */
  readonly brings: readonly string[];
}

/** A member of the cluster, or a node that asks to join. */
export interface MemberStatus {
  readonly node: string;
  readonly state: string;
  readonly zone?: string;
  readonly votes?: number;
  readonly learns?: number;
  readonly toVote?: number;
  /** Number of user partitions on the node. Present only with a replication factor. */
  readonly replicas?: number;
}

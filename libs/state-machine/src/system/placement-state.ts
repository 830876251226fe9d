/** Number of replicas of each user partition. With `all`, every member holds every partition. */
export type ReplicationFactor = 'all' | 3 | 5;

/** The replica placement that partition 0 stores. Partition 0 itself is on every member. */
export interface ClusterPlacement {
  /** The requested factor. It is `all` only until every member holds every partition again. */
  readonly factor: ReplicationFactor;
  /** The placement of each user partition. Partition 1 comes first. */
  readonly partitions: readonly PartitionPlacement[];
}

/** Where the replicas of one user partition are. All lists of nodes are sorted. */
export interface PartitionPlacement {
  /** Identifies the target. Every new target gets a higher generation. */
  readonly generation: number;
  /** The nodes that should form the partition's Raft group when the current move ends. */
  readonly target: readonly string[];
  /** The generation of the last move that settled. It is below `generation` during a move. */
  readonly settledGeneration: number;
  /** The nodes that had a complete replica, with history, when the last move settled. */
  readonly settled: readonly string[];
  /**
   * A committed index of the partition's log at which the Raft group consisted of `settled`. It is
   * 0 until a move has settled.
   */
  readonly settledIndex: number;
  /**
   * The nodes that must keep a replica: those that had one when the last move settled, and the
   * destinations of all moves that have started since.
   */
  readonly holders: readonly string[];
  /** Members that are being replaced, and get their replica back when they rejoin. */
  readonly reserved?: readonly string[];
}

/** A new target for one partition. */
export interface ReplicaMove {
  readonly partition: number;
  /** The partition's `generation` and `settledGeneration` when the move was planned. */
  readonly from: readonly [generation: number, settledGeneration: number];
  readonly target: readonly string[];
  readonly reserved?: readonly string[];
}

/** Returns true if the cluster has a placement that obliges the node to keep some replica. */
export const holdsPlacedReplicas = (
  { placement }: { readonly placement?: ClusterPlacement },
  node: string,
): boolean => placement?.partitions.some(({ holders }) => holders.includes(node)) ?? false;

/** Returns true if two sorted lists name the same nodes. */
export const areSameNodes = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((node, at) => node === b[at]);

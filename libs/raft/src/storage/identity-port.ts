/** Maps each node name to the disk id (the identity of the data directory) of that node. */
export type DiskIdsByNode = Readonly<Record<string, string>>;

/** The members of a cluster and their disk ids, according to the cluster's member records. */
export interface MemberList {
  readonly disks: DiskIdsByNode;
  /** The log index in partition 0 as of which this member list is current, or 0 if unknown. */
  readonly asOf: number;
  /** The cluster incarnation to which the index `asOf` belongs, or null if unknown. */
  readonly incarnation: string | null;
  /** The earlier cluster incarnations from which this incarnation descends. */
  readonly former: readonly string[];
}

/**
 * The identity of a data directory: a random id created with the directory, so that a wiped disk
 * returns with a different id. Votes and acknowledgements count for a disk id, never for a node
 * name alone.
 *
 * Once the node has joined a cluster, the disk ids of all members are stored with its own. They
 * determine which peers are accepted until the cluster's member records have been applied.
 */
export interface DiskIdentity {
  readonly own: string;
  /** The stored member list, or null if this node has not joined a cluster yet. */
  readonly members: MemberList | null;
  /**
   * Ids of disks that were permanently removed from the cluster. They stay excluded even if an
   * older member list names them, as happens when the log is replayed after a restart.
   */
  readonly forgotten: ReadonlySet<string>;
  /**
   * Stores a member list and removed disk ids durably. This must complete before the node's first
   * vote. A list older than the stored one is ignored, because log replay reports old lists again.
   */
  remember(members: MemberList, forgotten?: readonly string[]): Promise<void>;
}

/**
 * A node whose heartbeat is this much older than this node's is no longer a writer. Heartbeats are
 * written once per second, so one of them may be late.
 */
const heartbeatAgeMsMax = 2_500;
/** How long a node's notice that it has withdrawn is valid. The node repeats the notice. */
const withdrawalMs = 3_000;

/** The database time of each node's last heartbeat, in milliseconds. */
export type Heartbeats = ReadonlyMap<string, number>;

/**
 * Tracks which of the other nodes of a schema are able to write rows. A node is not available if
 * its heartbeat is overdue, or if it has reported that its link to the database is bad.
 */
export class AvailableWriters {
  private punctual: ReadonlySet<string> = new Set();
  /** The nodes that were available at the previous update. */
  private previous: ReadonlySet<string> = new Set();
  /** The monotonic time at which each node's notice of withdrawal expires. */
  private readonly withdrawnUntil = new Map<string, number>();
  private ownHeartbeat = -Infinity;

  constructor(private readonly now: () => number) {}

  has(node: string): boolean {
    return this.punctual.has(node) && !this.isWithdrawn(node);
  }

  /** Records a node's report, and returns true if the report changes whether it has withdrawn. */
  noteWithdrawal(node: string, isWithdrawn: boolean): boolean {
    const wasWithdrawn = this.isWithdrawn(node);
    if (isWithdrawn) this.withdrawnUntil.set(node, this.now() + withdrawalMs);
    else this.withdrawnUntil.delete(node);
    return wasWithdrawn !== isWithdrawn;
  }

  /**
   * Takes the heartbeats of the schema's other members, and the heartbeat that this node has just
   * written, if any. Returns the nodes that have recently become unavailable.
   *
   * If this node's own heartbeat was late, the database itself may have stalled. The other nodes
   * then get until the next update to write theirs.
   */
  update(others: Heartbeats, own: number | null): readonly string[] {
    const canJudge = own !== null && own - this.ownHeartbeat <= heartbeatAgeMsMax;
    this.ownHeartbeat = own ?? -Infinity;
    const members = [...others.keys()];
    const isPunctual = (node: string): boolean =>
      !canJudge || own - (others.get(node) as number) <= heartbeatAgeMsMax;
    this.punctual = new Set(members.filter(isPunctual));
    const recent = new Set([...this.previous, ...members]);
    this.previous = new Set(members.filter((node) => this.has(node)));
    return canJudge ? [...recent].filter((node) => !this.has(node)) : [];
  }

  private isWithdrawn(node: string): boolean {
    const until = this.withdrawnUntil.get(node);
    return until !== undefined && this.now() < until;
  }
}

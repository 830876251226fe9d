import { formatPositions, parsePosition, type Position } from '@metad/contract';

const replacedIncarnationsMax = 8;
const partitionsMax = 4_096;

/**
 * Tracks, per partition, the highest log index that this client has written (or read, with
 * `monotonicReads`). A query with `session` consistency must reflect at least these indexes.
 *
 * Log indexes are valid only within one cluster incarnation, and restoring a backup starts a new
 * incarnation. The first reply from a new incarnation replaces the stored indexes. Late replies
 * from a replaced incarnation are ignored.
 *
 * Incarnation ids are not ordered, so the client assumes that an unfamiliar id is the newest. A
 * node that has not yet learned of a restore can break this assumption, and the client then wrongly
 * treats the newer incarnation as replaced. The client corrects this mistake when a query keeps
 * failing with the newer incarnation's id until the query times out.
 */
export class SessionPositions {
  private incarnation = '';
  private readonly indexes = new Map<number, number>();
  private readonly left: string[] = [];
  /** Cached result of `position()`. Null after a change, until the next call. */
  private joined: string | null = null;

  /**
   * Stores the log position from a reply. At most 4,096 partitions are tracked; beyond that, the
   * least recently updated partition is dropped.
   */
  note(position: string): void {
    const { incarnation, indexes } = parsePosition(position);
    if (this.isReplaced(incarnation)) return;
    if (incarnation !== this.incarnation) this.enter(incarnation);
    this.raise(indexes);
  }

  /**
   * Merges a log position that the application supplied into this session. If the position belongs
   * to another cluster incarnation (each restore starts a new one), the stored positions are
   * discarded. Replies from the previous incarnation are still accepted, because the supplied
   * position may be the outdated one.
   */
  continueFrom(position: string): void {
    const { incarnation, indexes } = parsePosition(position);
    if (this.isReplaced(incarnation)) return;
    if (incarnation !== this.incarnation) this.begin(incarnation);
    this.raise(indexes);
  }

  /**
   * Returns true if the cluster has been restored since the given incarnation (the period between
   * two restores). A node that still reports that incarnation is out of date.
   */
  isReplaced(incarnation: unknown): boolean {
    return this.left.includes(incarnation as string);
  }

  /**
   * Returns the log position that a read-your-writes (`session`) query must reflect. Returns
   * undefined if the session has not recorded a position yet.
   */
  position(): string | undefined {
    this.joined ??= formatPositions(this.incarnation, this.indexes);
    return this.joined === '' ? undefined : this.joined;
  }

  /**
   * Discards the session's log positions if the cluster reports another incarnation id, because
   * positions are not valid across a restore. The client does not yet know which incarnation is
   * newer, so it accepts the next reply from either.
   */
  forget(incarnation: unknown): void {
    if (incarnation === this.incarnation) return;
    const at = this.left.indexOf(incarnation as string);
    if (at >= 0) this.left.splice(at, 1);
    this.begin(this.incarnation);
  }

  /**
   * Switches to a new cluster incarnation after a restore, and remembers the previous incarnation
   * id so that late replies with that id are ignored.
   */
  private enter(incarnation: string): void {
    if (this.incarnation !== '') this.left.push(this.incarnation);
    if (this.left.length > replacedIncarnationsMax) this.left.shift();
    this.begin(incarnation);
  }

  private begin(incarnation: string): void {
    this.incarnation = incarnation;
    this.indexes.clear();
    this.joined = null;
  }

  private raise(indexes: Position['indexes']): void {
    for (const [partition, index] of indexes) {
      if (index <= (this.indexes.get(partition) ?? -1)) continue;
      this.indexes.delete(partition); // Keeps the map ordered by last update.
      this.indexes.set(partition, index);
      this.joined = null;
      if (this.indexes.size > partitionsMax) this.forgetOldest();
    }
  }

  private forgetOldest(): void {
    const [oldest] = this.indexes.keys();
    if (oldest !== undefined) this.indexes.delete(oldest);
  }
}

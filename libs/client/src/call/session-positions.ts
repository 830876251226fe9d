import { formatPositions, parsePosition, type Position } from '@metad/contract';

const replacedIncarnationsMax = 8;
const partitionsMax = 4_096;

/**
 * Tracks the highest log index per partition that this client has written (and, with
 * `monotonicReads`, read). A `session` query must reflect at least these positions. All positions
 * belong to one cluster incarnation. The first reply from another incarnation replaces them, and
 * late replies from a replaced incarnation are ignored.
 *
 * Incarnation ids are not ordered, so an incarnation that this session has not seen before is
 * assumed to be the newest. A node that lags behind a restore can break this assumption, and the
 * newer incarnation is then wrongly marked as replaced. The mark is removed when a query keeps
 * failing with that incarnation's id until the query times out.
 */
export class SessionPositions {
  private incarnation = '';
  private readonly indexes = new Map<number, number>();
  private readonly left: string[] = [];
  /** Cached result of `position()`. Null after a change, until the next call. */
  private joined: string | null = null;

  /**
   * Records the position of a reply. Beyond 4,096 partitions, the least recently updated partition
   * is dropped.
   */
  note(position: string): void {
    const { incarnation, indexes } = parsePosition(position);
    if (this.isReplaced(incarnation)) return;
    if (incarnation !== this.incarnation) this.enter(incarnation);
    this.raise(indexes);
  }

  /**
   * Adopts a position that the application supplied. A position of another incarnation replaces the
   * stored positions. That position may itself be outdated, so the previous incarnation is not
   * marked as replaced.
   */
  continueFrom(position: string): void {
    const { incarnation, indexes } = parsePosition(position);
    if (this.isReplaced(incarnation)) return;
    if (incarnation !== this.incarnation) this.begin(incarnation);
    this.raise(indexes);
  }

  /**
   * Returns true if a newer incarnation has replaced this one. A node that reports it is lagging.
   */
  isReplaced(incarnation: unknown): boolean {
    return this.left.includes(incarnation as string);
  }

  /** Returns the position to send with a session query, or undefined if nothing was written. */
  position(): string | undefined {
    this.joined ??= formatPositions(this.incarnation, this.indexes);
    return this.joined === '' ? undefined : this.joined;
  }

  /**
   * Drops the stored positions if the cluster reports a different `incarnation`, in which they are
   * meaningless. Neither incarnation is marked as replaced; the next reply shows which is newer.
   */
  forget(incarnation: unknown): void {
    if (incarnation === this.incarnation) return;
    const at = this.left.indexOf(incarnation as string);
    if (at >= 0) this.left.splice(at, 1);
    this.begin(this.incarnation);
  }

  /** Switches to a new incarnation and marks the previous one as replaced. */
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

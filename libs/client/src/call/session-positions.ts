import {
  formatMultiPartitionPosition,
  parseLogPosition,
  type ClusterLogPosition,
} from '@metad/contract';

const replacedIncarnationsMax = 8;
const partitionsMax = 4_096;

/**
 * Tracks, per partition, the highest log index that this client has written (or read, with
 * `monotonicReads`). A query with `session` consistency must reflect at least these indexes.
 *
 * The indexes are valid only for one incarnation id, which changes when the cluster is restored
 * from a backup. A reply with an unknown incarnation id replaces the stored indexes. The client
 * then treats the previous id as outdated and ignores replies that carry it.
 *
 * Incarnation ids are not ordered, so the client can mistake the current id for the outdated one.
 * This happens if the unknown id came from a node that had not yet learned of the restore. Queries
 * then fail with the current id. When such a query times out, the client accepts that id again.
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
    const { incarnation, indexes } = parseLogPosition(position);
    if (this.isReplaced(incarnation)) return;
    if (incarnation !== this.incarnation) this.enter(incarnation);
    this.raise(indexes);
  }

  /**
   * Adds a log position that the application supplied to this session's positions.
   *
   * A position includes an incarnation id, which changes when the cluster is restored. If the
   * supplied id differs from the session's id, the session discards its stored positions. The
   * session still accepts replies with its old id, because the supplied id may be the outdated one.
   */
  continueFrom(position: string): void {
    const { incarnation, indexes } = parseLogPosition(position);
    if (this.isReplaced(incarnation)) return;
    if (incarnation !== this.incarnation) this.begin(incarnation);
    this.raise(indexes);
  }

  /**
   * Returns true if this client considers the given incarnation id outdated. The cluster gets a new
   * incarnation id when it is restored from a backup.
   */
  isReplaced(incarnation: unknown): boolean {
    return this.left.includes(incarnation as string);
  }

  /**
   * Returns the log position that a read-your-writes (`session`) query must reflect. Returns
   * undefined if the session has not recorded a position yet.
   */
  position(): string | undefined {
    this.joined ??= formatMultiPartitionPosition(this.incarnation, this.indexes);
    return this.joined === '' ? undefined : this.joined;
  }

  /**
   * Discards the session's log positions if the cluster's incarnation id, which changes at every
   * restore, differs from the session's. The client cannot tell which of the two ids is newer, so
   * it accepts a later reply with either id.
   */
  forget(incarnation: unknown): void {
    if (incarnation === this.incarnation) return;
    const at = this.left.indexOf(incarnation as string);
    if (at >= 0) this.left.splice(at, 1);
    this.begin(this.incarnation);
  }

  /**
   * Switches the session to the incarnation id that the cluster got when it was restored. Remembers
   * the previous id, so that late replies from before the restore are ignored.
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

  private raise(indexes: ClusterLogPosition['indexes']): void {
    for (const [partition, index] of indexes) {
      if (index <= (this.indexes.get(partition) ?? -1)) continue;
      // Delete before setting, so that the map stays ordered by last update.
      this.indexes.delete(partition);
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

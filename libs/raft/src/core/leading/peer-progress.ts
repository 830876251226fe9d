import { asLogIndex } from '@metad/foundation';
import type { LogIndex, NodeName } from '@metad/foundation';
import { Inflights } from './inflights.js';

/**
 * The leader's view of one replica's replication progress, in one of three states:
 *
 * - `probe`: the match index is unknown, so the leader sends one append at a time.
 * - `replicate`: the logs match, so the leader pipelines appends up to the in-flight limit.
 * - `snapshot`: the peer needs compacted entries, so appends pause until it has a snapshot.
 */
export class PeerProgress {
  state: 'probe' | 'replicate' | 'snapshot' = 'probe';
  match: LogIndex = asLogIndex(0);
  /** The highest commit index sent to this peer. */
  sentCommit: LogIndex = asLogIndex(0);
  /**
   * True if the leader has sent a probing append to this peer. The leader sends no further append
   * until the peer responds to an append or a heartbeat.
   */
  probeSent = false;
  /** True if the leader must send an append, even an empty one, to detect lost messages. */
  nudge = false;
  /** Index of the snapshot being sent to this peer, or 0 if there is none. */
  snapshotIndex: LogIndex = asLogIndex(0);
  snapshotTicks = 0;
  /** True if this peer responded between the last two quorum checks. */
  wasActive = false;
  /** The latest ReadIndex round that this peer has confirmed. */
  readRound = 0;
  readonly inflights: Inflights;

  constructor(
    readonly name: NodeName,
    public next: LogIndex,
    public recentActive: boolean,
    public learner: boolean,
    window: { readonly inflightAppendsMax: number; readonly inflightBytesMax: number },
  ) {
    this.inflights = new Inflights(window.inflightAppendsMax, window.inflightBytesMax);
  }

  /**
   * Switches to the `probe` state, in which the leader searches for the last log entry that it has
   * in common with the peer. After a snapshot transfer, the search starts just after the snapshot's
   * index. This applies even if the transfer failed: the peer may have caught up in another way,
   * and the leader may have compacted the entry at the peer's old match index.
   */
  becomeProbe(): void {
    const afterSnapshot = this.state === 'snapshot' ? this.snapshotIndex : 0;
    this.reset('probe');
    this.next = asLogIndex(Math.max(this.match, afterSnapshot) + 1);
  }

  becomeReplicate(): void {
    this.reset('replicate');
    this.next = asLogIndex(this.match + 1);
  }

  becomeSnapshot(index: LogIndex): void {
    this.reset('snapshot');
    this.snapshotIndex = index;
  }

  isPaused(): boolean {
    if (this.state === 'snapshot') return true;
    return this.state === 'probe' ? this.probeSent : this.inflights.isFull();
  }

  /** Records that an append with entries up to `lastIndex` was sent to this peer. */
  sent(lastIndex: LogIndex, bytes: number): void {
    this.nudge = false;
    if (this.state === 'probe') this.probeSent = true;
    else if (lastIndex >= this.next) {
      this.next = asLogIndex(lastIndex + 1);
      this.inflights.add(lastIndex, bytes);
    }
  }

  /** Records the commit index that was sent to this peer. */
  recordSentCommit(commit: LogIndex): void {
    if (commit > this.sentCommit) this.sentCommit = commit;
  }

  /** Records that the peer has all entries up to `index`. Returns true if `match` advanced. */
  acknowledge(index: LogIndex): boolean {
    const news = index > this.match;
    if (news) this.match = index;
    if (index >= this.next) this.next = asLogIndex(index + 1);
    if (news) this.probeSent = false;
    return news;
  }

  /**
   * Lowers `next` after the peer rejected an append at index `rejected`. The logs may match up to
   * `hint`. Returns false if the rejection is stale.
   */
  backOff(rejected: LogIndex, hint: LogIndex): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false;
      this.becomeProbe();
      return true;
    }
    if (this.state === 'snapshot' || this.next - 1 !== rejected) return false;
    this.next = asLogIndex(Math.max(Math.min(rejected, hint + 1), this.match + 1));
    this.probeSent = false;
    return true;
  }

  private reset(state: 'probe' | 'replicate' | 'snapshot'): void {
    this.state = state;
    this.probeSent = false;
    this.snapshotTicks = 0;
    if (state !== 'snapshot') this.snapshotIndex = asLogIndex(0);
    this.inflights.clear();
  }
}

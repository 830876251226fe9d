import type { NodeName } from '@metad/foundation';
import { isAtLeastAsUpToDate, namesNode, type Message } from '../core/index.js';
import type { QuiesceNotice } from './frame/round-frame.js';
import type { Partition } from './partition/partition.js';
import type { PeerLinks } from './peer/peer-links.js';

/**
 * Pauses idle partitions so that they use no CPU. A paused partition is called quiescent and has
 * the state `quiet`.
 *
 * When a partition has been idle for a while and its followers are up to date, the leader notifies
 * the followers and stops ticking. Each follower that has the same term and commit index stops too.
 * Followers then detect a leader failure from the liveness of the leader's node instead of from
 * Raft heartbeats. The partition resumes (wakes) on a message, a proposal or a read, or when a peer
 * goes down or comes back.
 */
export class QuiescenceTracker {
  private readonly active = new Set<Partition>();

  constructor(
    private readonly peers: PeerLinks,
    private readonly quietAfterTicks: number,
  ) {}

  /** True if no replica of this node is ticking. */
  get isIdle(): boolean {
    return this.active.size === 0;
  }

  add(partition: Partition): void {
    this.active.add(partition);
  }

  remove(partition: Partition): void {
    this.active.delete(partition);
  }

  partitions(): IterableIterator<Partition> {
    return this.active.values();
  }

  wake(partition: Partition): void {
    if (partition.state !== 'quiet') return;
    partition.idleTicks = 0;
    partition.state = 'running';
    this.active.add(partition);
  }

  /**
   * Wakes the followers of a leader that has stepped down. An idle follower that cannot reach the
   * next leader would otherwise follow this node for as long as the node runs.
   */
  wakeFollowers({ id, replica }: Partition): void {
    const { voters, learners } = replica.status().confInForce;
    for (const peer of [...voters, ...learners]) {
      if (peer !== this.peers.self) this.peers.of(peer).postAwake(id);
    }
  }

  /**
   * Wakes a partition that was paused for being idle, when a Raft message arrives for it.
   * Heartbeats, heartbeat responses and commit notices do not wake the partition, because they may
   * have been sent before the pause. Nor does the pre-vote of a removed replica.
   */
  onMessage(partition: Partition, message: Message): void {
    if (partition.state !== 'quiet') return;
    const { kind } = message;
    const isBackgroundMessage =
      kind === 'heartbeat' || kind === 'heartbeatResponse' || kind === 'commit';
    if (!isBackgroundMessage && !isPreVoteOfRemovedReplica(partition, message))
      this.wake(partition);
  }

  /**
   * Stops the ticks and heartbeats of a partition that this node leads, if the partition has been
   * idle for long enough. Called once per heartbeat interval.
   */
  maybeQuiesce(partition: Partition): void {
    if (partition.role !== 'leader' || partition.state !== 'running') return;
    if (partition.replica.hasReady()) return;
    partition.idleTicks += 1;
    if (partition.idleTicks < this.quietAfterTicks || !this.canQuiesce(partition)) return;
    partition.idleTicks = 0;
    const { term, commit, confInForce: conf } = partition.replica.status();
    this.quiesce(partition);
    for (const peer of [...conf.voters, ...conf.learners]) {
      // Skip peers that are down. When such a peer returns, the partition resumes, and the peer is
      // notified the next time that the partition becomes idle.
      if (peer === this.peers.self || this.peers.isDown(peer)) continue;
      this.peers.of(peer).postQuiet({ partition: partition.id, term, commit });
    }
  }

  /**
   * Handles a leader's notice that it has paused an idle partition. If this follower is up to date,
   * it stops ticking too. Otherwise it asks the leader to resume.
   */
  onQuiet(partition: Partition, from: NodeName, notice: QuiesceNotice): void {
    if (partition.state === 'quiet') return;
    const { role, leader, term, commit, applied, lastIndex } = partition.replica.status();
    const agrees = role === 'follower' && leader === from && term === notice.term;
    const complete = commit === notice.commit && lastIndex === commit && applied === commit;
    if (partition.state === 'running' && agrees && complete) this.quiesce(partition);
    else this.peers.of(from).postAwake(partition.id);
  }

  private canQuiesce(partition: Partition): boolean {
    const { proposals, reads, applying, waiters, openBatch } = partition;
    if (proposals.inFlight > 0 || reads.waiting > 0 || waiters.waiting > 0) return false;
    if (!applying.isEmpty || openBatch !== null || partition.snapshotting) return false;
    return partition.serving && partition.replica.canQuiesce() && this.hasQuorum(partition);
  }

  /**
   * Returns true if a majority of the voters is not known to be down. A leader without a quorum
   * must keep ticking so that it can step down.
   */
  hasQuorum(partition: Partition): boolean {
    const { voters } = partition.replica.status().confInForce;
    const alive = voters.filter((voter) => !this.peers.isDown(voter));
    return alive.length > voters.length / 2;
  }

  private quiesce(partition: Partition): void {
    partition.state = 'quiet';
    partition.campaignIn = -1;
    this.active.delete(partition);
  }
}

/**
 * Returns true for a pre-vote that cannot be granted and whose sender is no longer a member. A
 * replica that has not heard of its removal keeps sending such requests. A follower that woke for
 * one would get no heartbeats from its quiescent leader, and would start an election.
 */
function isPreVoteOfRemovedReplica({ replica }: Partition, message: Message): boolean {
  if (message.kind !== 'preVote') return false;
  const { confInForce, lastIndex, lastTerm } = replica.status();
  const senderLast = { index: message.lastIndex, term: message.lastTerm };
  return (
    !namesNode(confInForce, message.from) &&
    !isAtLeastAsUpToDate(senderLast, { index: lastIndex, term: lastTerm })
  );
}

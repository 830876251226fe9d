import type { NodeName } from '@metad/foundation';
import type { Message } from '../core/index.js';
import type { QuiesceNotice } from './frame/round-frame.js';
import type { Partition } from './partition/partition.js';
import type { Peers } from './peer/peers.js';

/**
 * Tracks which partitions are active and which are quiescent (`quiet`). When a partition has been
 * idle for a while and its followers are up to date, the leader notifies them and stops ticking. A
 * follower that agrees on the term and commit index stops too. A quiescent partition uses no CPU
 * and relies on the liveness of its leader's node. A message, a proposal, a read, or a peer that
 * goes down or comes back wakes it.
 */
export class QuiescenceTracker {
  private readonly active = new Set<Partition>();

  constructor(
    private readonly peers: Peers,
    private readonly quietAfterTicks: number,
  ) {}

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
   * Wakes a quiescent partition on any message except a late heartbeat, heartbeat response or
   * commit notice.
   */
  onMessage(partition: Partition, message: Message): void {
    if (partition.state !== 'quiet') return;
    const { kind } = message;
    const isBackgroundMessage =
      kind === 'heartbeat' || kind === 'heartbeatResponse' || kind === 'commit';
    if (!isBackgroundMessage) this.wake(partition);
  }

  /** Quiesces a partition that this node leads once it has been idle. Called on every tick. */
  maybeQuiesce(partition: Partition): void {
    if (partition.role !== 'leader' || partition.state !== 'running') return;
    partition.idleTicks += 1;
    if (partition.idleTicks < this.quietAfterTicks || !this.canQuiesce(partition)) return;
    partition.idleTicks = 0;
    const { term, commit, confInForce: conf } = partition.replica.status();
    this.quiesce(partition);
    for (const peer of [...conf.voters, ...conf.learners]) {
      // A peer that is down is notified later, because its return wakes the partition.
      if (peer === this.peers.self || this.peers.isDown(peer)) continue;
      this.peers.of(peer).postQuiet({ partition: partition.id, term, commit });
    }
  }

  /** Handles a leader's quiesce notice. A follower that is not up to date wakes the leader. */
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

import { asRaftTerm, type Clock, type NodeName, type Term } from '@metad/foundation';
import type { RaftEngine } from '../raft-engine.js';
import type { NodeLimits } from '../node-options.js';
import type { Partition } from '../partition/partition.js';
import { NoLeaderError } from '../raft-node-port.js';

interface OpenTransfer {
  readonly partition: Partition;
  readonly to: NodeName;
  readonly deadline: number;
  /** False while the transfer waits for `to` to stop draining. */
  hasBegun: boolean;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

interface PendingDrain {
  readonly deadline: number;
  /**
   * Time until which a draining node waits for unresponsive peers to come back, so that it can
   * transfer its leaderships to them.
   */
  readonly patience: number;
  readonly inFlight: () => number;
  readonly resolve: () => void;
}

/**
 * Transfers leadership of one partition on request, or of all partitions when the node drains or is
 * slow. Unlike a draining node, a slow node still accepts proposals and requested transfers.
 */
export class LeadershipTransfers {
  private open: OpenTransfer[] = [];
  private pendingDrain: PendingDrain | null = null;
  /** The time at which this node became slow, or null if it is not slow. */
  private slowSince: number | null = null;
  /** The leaderships that were transferred to this slow node, and until when it keeps them. */
  private readonly requested = new WeakMap<Partition, { term: Term; until: number }>();

  constructor(
    private readonly engine: RaftEngine,
    private readonly clock: Clock,
    private readonly limits: NodeLimits,
  ) {
    engine.tickListeners.push(() => this.tick());
    engine.onTimeoutNow = (partition, term) => this.onTimeoutNow(partition, term);
  }

  /**
   * Resolves when this node sees `to` as the leader. Rejects after two election timeouts. A draining
   * node is never given the leadership. The transfer waits for it instead of failing at once,
   * because the news that a drain has ended arrives only with the node's next heartbeat.
   */
  start(partition: Partition, to: NodeName): Promise<void> {
    if (partition.leader === to) return Promise.resolve();
    if (partition.role !== 'leader' || this.engine.stopped) {
      const where = partition.leader ?? 'unknown';
      return Promise.reject(
        new NoLeaderError(
          `only the leader can transfer leadership; the current leader is ${where}`,
        ),
      );
    }
    const deadline = this.clock.monotonic() + 2 * this.limits.electionMs;
    return new Promise((resolve, reject) => {
      const transfer = { partition, to, deadline, hasBegun: false, resolve, reject };
      this.open.push(transfer);
      this.begin(transfer);
    });
  }

  /**
   * Transfers leadership of all partitions away. Resolves when the transfers and all in-flight
   * proposals have finished, or at the deadline.
   */
  giveAllAway(deadline: number, inFlight: () => number): Promise<void> {
    // Wait at most two election timeouts for unresponsive peers. By then a leader that has heard
    // from no peer has stepped down anyway.
    const patience = this.clock.monotonic() + 2 * this.limits.electionMs;
    const earlier = this.pendingDrain;
    return new Promise((resolveThis) => {
      const resolve = (): void => {
        earlier?.resolve();
        resolveThis();
      };
      this.pendingDrain = { deadline, patience, inFlight, resolve };
      this.tick();
    });
  }

  /**
   * Stops waiting for this node's leaderships to be transferred, and resolves the promise that
   * `giveAllAway` returned.
   */
  keep(): void {
    this.pendingDrain?.resolve();
    this.pendingDrain = null;
  }

  stop(): void {
    for (const { reject } of this.open.splice(0))
      reject(new NoLeaderError('the node is shutting down'));
    this.keep();
  }

  private begin(transfer: OpenTransfer): void {
    const { partition, to } = transfer;
    if (transfer.hasBegun || partition.role !== 'leader' || this.isDraining(to)) return;
    transfer.hasBegun = true;
    this.engine.giveTo(partition, to);
  }

  private isDraining(peer: NodeName): boolean {
    const { peers } = this.engine;
    return peers.isAlive(peer) && !peers.acceptsLeadership(peer);
  }

  /**
   * Called when the leader of `term` transfers a partition to this node. Once the peers know that
   * this node is slow, they do so only for an operator or for lack of another successor.
   */
  private onTimeoutNow(partition: Partition, term: Term): void {
    const now = this.clock.monotonic();
    if (this.slowSince === null || now - this.slowSince < this.limits.electionMs / 2) return;
    const until = now + this.limits.slowLeaderMs;
    this.requested.set(partition, { term: asRaftTerm(term + 1), until });
  }

  private keepsOnRequest(partition: Partition): boolean {
    const requested = this.requested.get(partition);
    if (requested?.term !== partition.term || this.mustHandOver) return false;
    return this.clock.monotonic() < requested.until;
  }

  /** True if any other leader, even a slow one, is better than this node. */
  private get mustHandOver(): boolean {
    return this.engine.draining || this.engine.isDiskHanging;
  }

  private tick(): void {
    const now = this.clock.monotonic();
    if (this.open.length > 0) this.open = this.open.filter((transfer) => !settle(transfer, now));
    for (const transfer of this.open) this.begin(transfer);
    this.slowSince = this.engine.isSlow ? (this.slowSince ?? now) : null;
    if (!this.engine.draining) {
      if (this.slowSince !== null) this.giveAway(false);
      return;
    }
    // Keep transferring leaderships even after the drain has completed, because a drained node may
    // still win an election.
    const leading = this.giveAway(now < (this.pendingDrain?.patience ?? 0));
    if (this.pendingDrain === null) return;
    const { deadline, inFlight, resolve } = this.pendingDrain;
    if ((leading > 0 || inFlight() > 0) && now < deadline) return;
    this.pendingDrain = null;
    resolve();
  }

  /**
   * Starts a leadership transfer for every partition that this node leads and another voter can
   * take over. Returns the number of partitions that this node must still wait for before it is
   * drained.
   *
   * If `patient` is true, the number includes two more groups: partitions that only an unresponsive
   * peer could take over, and leaderless partitions, whose elections this node may win.
   */
  private giveAway(patient: boolean): number {
    let leading = 0;
    for (const partition of this.engine.partitions.values()) {
      if (!partition.isLive) continue;
      if (patient && partition.leader === null) leading += 1;
      if (partition.role !== 'leader' || this.keepsOnRequest(partition)) continue;
      const { role, transferTarget } = partition.replica.status();
      if (role !== 'leader') {
        // This replica has just stepped down, but `partition.role` is updated only in the next
        // event loop turn.
        leading += 1;
        continue;
      }
      const to = this.successorOf(partition);
      if (to !== null || (patient && this.mayFindSuccessor(partition))) leading += 1;
      if (to === null) continue; // No voter can take over.
      // Postpone the transfer until the partition's queued proposals have been appended to the log.
      // A slow node does not wait, because its queue may never be empty. When the transfer ends, it
      // drops the queued proposals, and their senders retry at the new leader.
      if (partition.proposals.queued > 0 && !this.engine.isSlow) continue;
      if (transferTarget === null) this.engine.giveTo(partition, to);
    }
    return leading;
  }

  private mayFindSuccessor(partition: Partition): boolean {
    const { voters } = partition.replica.status().confInForce;
    return voters.some((voter) => this.engine.peers.mayReturn(voter));
  }

  /** Returns the voter that should take over. A slow voter is the last resort. */
  private successorOf(partition: Partition): NodeName | null {
    const { peers, draining } = this.engine;
    const { progress, confInForce } = partition.replica.status();
    const isFit = (voter: NodeName): boolean => {
      const peer = progress.get(voter);
      if (voter === peers.self || peer === undefined) return false;
      // A transfer pauses the partition, so a slow node tries none to a replica that does not answer.
      if (!peer.recentActive && !draining) return false;
      return peers.mayLead(voter) || (this.mustHandOver && peers.acceptsLeadership(voter));
    };
    const matchOf = (voter: NodeName): number => progress.get(voter)?.match ?? 0;
    const voters = peers.bestSuited(confInForce.voters.filter(isFit));
    return voters.sort((a, b) => matchOf(b) - matchOf(a))[0] ?? null;
  }
}

/** Resolves or rejects a transfer that has completed or timed out, and returns true if it did. */
function settle(transfer: OpenTransfer, now: number): boolean {
  const { partition, to, deadline } = transfer;
  if (partition.leader === to) transfer.resolve();
  else if (now < deadline) return false;
  else {
    const cause = transfer.hasBegun
      ? `the leadership transfer to ${to} timed out`
      : `${to} accepts no leadership, because it is drained or its clock is wrong`;
    transfer.reject(new NoLeaderError(cause));
  }
  return true;
}

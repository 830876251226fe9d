import type { NodeName } from '@metad/foundation';
import type { Message, MessageOf } from '../../core/index.js';
import type { QuiescenceTracker } from '../quiescence-tracker.js';
import type { Partition } from '../partition/partition.js';
import type { LivenessChange } from '../peer/peer-liveness.js';
import type { PeerLinks } from '../peer/peer-links.js';

/** A vote or pre-vote request. */
type Candidacy = MessageOf<'preVote' | 'vote'>;

export function isVoteRequest(message: Message): message is Candidacy {
  const { kind } = message;
  return kind === 'preVote' || kind === 'vote';
}

/** Ticks between the campaigns of two replicas of one partition, so that they do not collide. */
const staggerTicks = 2;
/** Ticks that a newly opened replica waits for an existing leader before it campaigns. */
const openingTicks = 12;
/** Ticks that other replicas give a candidate to win before they campaign themselves. */
const grantTicks = 3;
/**
 * Number of ticks for which a follower keeps a vote request that it ignored because it had a
 * leader. If that leader turns out to be down, the follower processes the request again.
 */
const heldTicksMax = 8;
/**
 * Maximum number of elections that a replica starts ahead of its election timeout after one leader
 * failure. Further elections wait for the normal timeout.
 */
const campaignsMax = 5;

/**
 * Starts elections as soon as a leader is known to be down, instead of waiting for the election
 * timeout. The followers forget that leader, so they grant votes at once. They campaign in a fixed
 * order: the first immediately, and the others a little later if there is still no leader.
 *
 * A campaign fails if the other replicas have not noticed the failure yet or have longer logs. The
 * replicas therefore take turns and give a running candidate time to win. The same order elects the
 * first leaders after startup. Because of PreVote, a false alarm is harmless.
 *
 * When a peer comes back, the idle partitions led by this node resume sending heartbeats, so that
 * the peer does not start an election. A peer's restart counts as going down and coming back.
 */
export class FastFailover {
  /**
   * The latest vote request per partition that this node ignored because it still had a leader. The
   * request is processed again if that leader turns out to be down.
   */
  private readonly held = new Map<Partition, Candidacy>();
  private heldTicks = 0;

  constructor(
    private readonly peers: PeerLinks,
    private readonly quiescence: QuiescenceTracker,
  ) {}

  /** Schedules campaigns for a newly opened replica, which knows no leader yet. */
  onOpened(partition: Partition): void {
    this.scheduleCampaigns(partition, null, openingTicks);
  }

  onPeerChange(
    peer: NodeName,
    change: LivenessChange,
    partitions: Iterable<Partition>,
  ): Partition[] {
    const touched: Partition[] = [];
    for (const partition of partitions) {
      if (partition.state === 'stopped' && change !== 'down') {
        // Tell the peer again that this replica has stopped, because the peer may have restarted
        // and lost the earlier notice.
        this.peers.of(peer).postStopped(partition.id);
      }
      if (!partition.isLive || partition.refill !== null) continue;
      if (partition.state === 'installing') continue;
      const lost = change !== 'up' && this.onDown(partition, peer);
      const back = change !== 'down' && this.onUp(partition, peer);
      const affected = lost || back;
      if (affected) touched.push(partition);
    }
    return touched;
  }

  /**
   * Handles a vote request from a candidate. If this node still believes that the leader is alive,
   * it sends a liveness probe to the leader's node. The probe detects a failure within one round
   * trip, much sooner than a timeout. If the leader is down, the vote request is processed again.
   */
  onCandidate(partition: Partition, candidacy: Candidacy): void {
    const { leader } = partition;
    if (leader === null) {
      this.yieldToCandidate(partition, candidacy);
    } else if (leader === candidacy.from) {
      // A leader that asks for a pre-vote for a later term has stepped down.
      if (candidacy.kind === 'preVote' && candidacy.term > partition.term) {
        this.onDown(partition, leader);
      }
    } else if (leader !== this.peers.self) {
      this.peers.of(leader).probe();
      this.held.set(partition, candidacy);
    }
  }

  /**
   * Called when this node has stopped leading a partition. A leader that receives nothing may still
   * be able to send, so the followers of an idle partition consider it alive. It therefore asks for
   * a pre-vote at the next tick, which shows them that the partition has no leader.
   */
  onSteppedDown(partition: Partition): void {
    if (partition.leader !== null || this.quiescence.hasQuorum(partition)) return;
    partition.campaignIn = 0;
    partition.campaignsLeft = 1;
  }

  /**
   * Discards vote requests that have been kept for too long while this node checked whether the
   * leader is down. Called at the end of every tick.
   */
  endTick(): void {
    if (this.held.size === 0) return;
    this.heldTicks += 1;
    if (this.heldTicks < heldTicksMax) return;
    this.held.clear();
    this.heldTicks = 0;
  }

  /**
   * Advances the countdown after which a leaderless replica starts an election without waiting for
   * the election timeout. Returns true if the replica started an election in this tick.
   */
  tick(partition: Partition): boolean {
    if (partition.campaignIn < 0) return false;
    if (partition.leader !== null) {
      partition.campaignIn = -1;
      return false;
    }
    partition.campaignIn -= 1;
    if (partition.campaignIn >= 0) return false;
    this.campaign(partition);
    return true;
  }

  /**
   * Reacts to the failure of a peer, or of that peer's replica of the partition. If the peer was
   * the leader, schedules an election. If this node is the leader and has lost its quorum, resumes
   * ticks so that it can step down. Returns true if the partition is affected.
   */
  onDown(partition: Partition, peer: NodeName): boolean {
    if (partition.role === 'leader') return this.wakeWithoutQuorum(partition);
    if (partition.leader !== peer) return false;
    this.quiescence.wake(partition);
    partition.replica.forgetLeader();
    this.scheduleCampaigns(partition, peer, 0);
    const candidacy = this.held.get(partition);
    if (candidacy !== undefined) {
      this.held.delete(partition);
      partition.replica.step(candidacy);
      this.yieldToCandidate(partition, candidacy);
    } else if (partition.campaignIn === 0) {
      this.campaign(partition);
    }
    return true;
  }

  /**
   * Delays this replica's campaign so that another candidate can win, unless that candidate's log
   * is behind.
   */
  private yieldToCandidate(partition: Partition, candidacy: Candidacy): void {
    if (partition.campaignIn < 0) return;
    if (isBehind(candidacy, partition)) {
      // The candidate's log is behind, so this replica will not vote for it and starts its own
      // election. If this replica is already a candidate, it tries again at the next tick.
      if (partition.replica.status().role === 'follower') this.campaign(partition);
      else partition.campaignIn = 0;
      return;
    }
    const wait = grantTicks + partition.campaignRank * staggerTicks;
    partition.campaignIn = Math.max(partition.campaignIn, wait);
  }

  /**
   * Schedules this replica's election attempts. The live voters take turns in a fixed order to
   * avoid split votes. Does nothing if this node is not a voter.
   */
  private scheduleCampaigns(partition: Partition, lost: NodeName | null, afterTicks: number): void {
    const { voters } = partition.replica.status().confInForce;
    const left = voters.filter((voter) => voter !== lost && !this.peers.isDown(voter));
    if (!left.includes(this.peers.self)) return;
    const first = left.filter((voter) => !this.peers.isSlow(voter) && !this.peers.isStandby(voter));
    const own = first.indexOf(this.peers.self);
    // Use a different election order for each partition, so that the failed node's leaderships are
    // spread over the remaining nodes. If one node should lead all partitions, use the same order
    // for all of them.
    const turn = this.peers.mayGather ? own : (own + partition.id) % first.length;
    // The standby nodes campaign after the others, and the slow nodes last.
    const standby = left.filter((voter) => this.peers.isStandby(voter));
    const slow = left.filter((voter) => this.peers.isSlow(voter));
    const rank = own < 0 ? [...first, ...standby, ...slow].indexOf(this.peers.self) : turn;
    partition.campaignRank = rank;
    partition.campaignIn = afterTicks + rank * staggerTicks;
    partition.campaignEvery = left.length * staggerTicks;
    partition.campaignsLeft = campaignsMax;
  }

  private campaign(partition: Partition): void {
    partition.campaignsLeft -= 1;
    partition.campaignIn = partition.campaignsLeft > 0 ? partition.campaignEvery : -1;
    partition.replica.campaign();
  }

  /**
   * Resumes ticks for the leader of an idle partition if a majority of its voters is down, so that
   * CheckQuorum can make the leader step down.
   */
  private wakeWithoutQuorum(partition: Partition): boolean {
    if (partition.state !== 'quiet' || this.quiescence.hasQuorum(partition)) return false;
    this.quiescence.wake(partition);
    return true;
  }

  private onUp(partition: Partition, peer: NodeName): boolean {
    if (partition.role !== 'leader' || partition.state !== 'quiet') return false;
    const { voters, learners } = partition.replica.status().confInForce;
    if (!voters.includes(peer) && !learners.includes(peer)) return false;
    this.quiescence.wake(partition);
    return true;
  }
}

/** Returns true if the candidate's log is less up to date than this replica's log. */
function isBehind({ lastTerm, lastIndex }: Candidacy, { replica, stored }: Partition): boolean {
  const { lastIndex: ownIndex } = replica.status();
  const ownTerm = stored.termAt(ownIndex);
  // This replica's last entry is not on disk yet, so its term cannot be read. Assume that the
  // candidate is not behind; the vote itself compares the logs.
  if (ownTerm === null) return false;
  return ownTerm > lastTerm || (ownTerm === lastTerm && ownIndex > lastIndex);
}

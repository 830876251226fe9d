import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { LogIndex, NodeName, Term } from '@metad/foundation';
import { isAtLeastAsUpToDate } from '../../core/index.js';
import type { ConfState, Entry, HardState, LogPosition } from '../../core/index.js';
import { LogFailure, JOINING_REPLICA_NO_VOTE_REASON } from '../../storage/log-port.js';
import type { ReplicaRecoveryStatusReply } from '../frame/inquiry-frame.js';
import type { RaftNodeOptions } from '../node-options.js';
import { queryReplicaStatus } from './inquire.js';
import { fetchLogTail } from './log-tail.js';
import type { Partition } from './partition.js';

export interface ReplicaRecoveryCallbacks {
  /**
   * Restarts the partition's Raft core from the stored state. The restarted replica votes only for
   * candidates whose log reaches the position `floor`.
   */
  restart(from: HardState, floor: LogPosition): void;
  /** Reserves log space for the commands. Returns false if they do not fit. */
  reserveSpace(commands: readonly Uint8Array[]): boolean;
  /** Called when the replica has fully recovered. */
  onHealed(): void;
  /** Called when a write to the log fails. */
  onLogFailed(error: unknown): void;
  onFailed(error: unknown): void;
}

/**
 * Number of recovery steps after which a replica that is still catching up asks its peers for their
 * log positions again.
 */
const askAgainSteps = 20;

/**
 * A replica that has lost data restarts in a term this much higher than the highest term that its
 * peers report. The margin prevents it from voting twice in one term: before the data loss, it may
 * have voted in a higher term for a candidate that is now unreachable.
 */
const termsAbove = 1_000;

/** The highest term and most up-to-date log that a recovering replica's peers reported. */
interface PeerKnowledge {
  readonly term: Term;
  readonly floor: LogPosition;
  /** The peer that reported the most up-to-date log. `floor` is the last position of that log. */
  readonly holder: NodeName;
  /**
   * True if the node with the most up-to-date log (`holder`) considers itself a voter, and can
   * therefore be elected leader.
   */
  readonly mayLead: boolean;
}

/**
 * The state with which a recovering replica restarts: the log entries that it copied from a peer
 * (`tail`), and its commit index.
 */
interface RestartPoint {
  readonly tail: readonly Entry[];
  readonly commit: LogIndex;
}

/**
 * Recovers a replica that has lost acknowledged records. Other replicas rely on the votes, terms
 * and entries that it lost, so it cannot simply resume:
 *
 * 1. It asks all other voters for their terms and last log positions. It continues once the
 *    undamaged responders intersect every quorum that it could have been in: both others of three,
 *    or three others of five. With fewer, a committed entry might exist only on an unreachable
 *    node.
 * 2. It persists a term far above the highest reported one, with no vote, and then restarts, so it
 *    never votes twice in a term. The old leader steps down on seeing that term. This is intended,
 *    because that leader's match index for this replica is too high.
 * 3. It participates with a floor, the most up-to-date log position reported. It does not campaign,
 *    and votes only for logs that reach the floor. Every entry committed with its help is in a
 *    responder's log, so any leader that it votes for has that entry (the argument of thesis
 *    §3.6.3, with the floor in place of its own log).
 * 4. It has recovered when its own log reaches the floor. The floor may be an uncommitted tail that
 *    is later overwritten, so the replica asks again periodically and uses the new floor.
 * 5. The floor may come from a non-voter, such as a learner, and then no candidate could get this
 *    replica's vote. The replica then copies that log from its known commit index onwards, before
 *    it restarts, or restarts again if there is no leader. The result is a log that a follower
 *    could have had: it came from a leader and is more up to date than the replica's own.
 *
 * A joining node follows the same steps, but its disk has promised nothing, so its term barely
 * rises. It still needs the floor: an earlier disk of the same node may have been in a quorum, and
 * a candidate that lacks that disk's entries must not get the empty log's vote. A replica that
 * returns to a node which has deleted it is treated as joining, and keeps its old term and vote.
 */
export class ReplicaRecovery {
  /**
   * The most up-to-date log position that the peers reported. Recovery is complete when this
   * replica's log reaches it. Null until enough peers have answered.
   */
  private floor: LogPosition | null = null;
  private asking = false;
  private healing = false;
  private steps = 0;
  readonly isNewcomer: boolean;

  constructor(
    private readonly partition: Partition,
    private readonly options: RaftNodeOptions,
    private readonly host: ReplicaRecoveryCallbacks,
  ) {
    this.isNewcomer = partition.reason === JOINING_REPLICA_NO_VOTE_REASON;
  }

  /** True if the Raft core has restarted and is receiving the missing entries. */
  get isFilling(): boolean {
    return this.floor !== null;
  }

  /** Advances the recovery by querying peers or checking for completion. Called periodically. */
  step(): void {
    const { floor } = this;
    if (floor !== null && this.isWhole(floor)) this.heal();
    else if (floor === null ? this.isAtRest : this.steps % askAgainSteps === 0) this.ask();
    this.steps += 1;
  }

  /** True if no write, apply or snapshot is in progress, so the core can be replaced safely. */
  private get isAtRest(): boolean {
    const { state, openBatch, applying, snapshotting } = this.partition;
    return state === 'corrupt' && openBatch === null && applying.isEmpty && !snapshotting;
  }

  private ask(): void {
    if (this.asking || this.healing) return;
    this.asking = true;
    void this.askAndLearn()
      .catch((error: unknown) => {
        if (error instanceof LogFailure) this.host.onLogFailed(error);
        else this.host.onFailed(error);
      })
      .finally(() => {
        this.asking = false;
      });
  }

  private async askAndLearn(): Promise<void> {
    const forgotten = await this.askAll();
    if (forgotten !== null && !this.healing && !this.isStopped) await this.learn(forgotten);
  }

  private async learn(forgotten: PeerKnowledge): Promise<void> {
    const { floor, mayLead } = forgotten;
    const isBehind = !isAtLeastAsUpToDate(buildRecoveryStatusReply(this.partition).last, floor);
    const isStuck = !mayLead && isBehind;
    if (this.floor !== null) {
      const { leader } = this.partition.replica.status();
      // No leader exists to send the missing entries. Suspend the replica, so that the next
      // recovery step copies the entries directly from the peer that has them.
      if (isStuck && leader === null && this.isAtRest) this.floor = null;
      else {
        this.partition.replica.restrain(floor);
        this.floor = floor;
      }
      return;
    }
    const { tail, commit } = isStuck ? await this.tailOf(forgotten) : this.ownPart();
    if (this.isStopped) return;
    // If the entries fetched from the peer do not fit on disk, a later recovery step tries again.
    if (tail.length > 0 && !this.host.reserveSpace(tail.map(({ data }) => data))) return;
    const hardState = { ...this.termAndVoteAfter(forgotten.term), commit };
    const write = { partition: this.partition.id, hardState, snapshot: null, entries: tail };
    await this.options.log.append([write], true);
    if (this.isStopped) return;
    this.host.restart(hardState, floor);
    this.floor = floor;
  }

  /** Returns the term and vote to restart with, so that the replica cannot vote twice in a term. */
  private termAndVoteAfter(highest: Term): Pick<HardState, 'term' | 'vote'> {
    if (!this.isNewcomer) return { term: asRaftTerm(highest + termsAbove), vote: null };
    const { replica, resumableTerm } = this.partition;
    const { term, vote } = replica.status();
    if (term === 0 || term < highest) return { term: highest, vote: null };
    // A returning replica stays in its tombstone's term, because a new term would depose the
    // leader. Any vote that the replica cast in that term is in the tombstone.
    if (term === resumableTerm) return { term, vote };
    // If a joining replica has restarted, it knows its last term but not whether it voted in that
    // term. To avoid voting twice, it moves to the next term if its own term is still the highest.
    return { term: asRaftTerm(highest + 1), vote: null };
  }

  /** True if the partition has stopped or a newer recovery has replaced this one. */
  private get isStopped(): boolean {
    return this.partition.state === 'stopped' || this.partition.refill !== this;
  }

  /**
   * Returns the state for restarting this replica from its own log, with no entries from a peer.
   */
  private ownPart(): RestartPoint {
    const { stored, appliedIndex } = this.partition;
    return { tail: [], commit: asLogIndex(Math.max(appliedIndex, stored.snapshot().index)) };
  }

  /**
   * Fetches the missing log entries from the peer with the most up-to-date log. If the fetch fails,
   * the replica restarts with its own log, and a leader may send the entries later.
   */
  private async tailOf({ term: highest, floor, holder }: PeerKnowledge): Promise<RestartPoint> {
    const { id, stored, replica } = this.partition;
    const own = this.ownPart();
    // First request the peer's entries after this replica's commit index. If the two logs differ at
    // that index, this replica's log is damaged there, so request the entries after the applied
    // index instead.
    const known = asLogIndex(Math.min(replica.status().commit, stored.lastIndex()));
    for (const commit of known > own.commit ? [known, own.commit] : [own.commit]) {
      const { transport } = this.options;
      const tail = await fetchLogTail(transport, holder, id, stored, commit, floor);
      // Discard the fetched entries if their term is higher than any term that the peers reported.
      // Such a term means that a new leader has been elected, and that leader will send the
      // entries.
      if (tail !== null && (tail.at(-1)?.term ?? 0) <= highest) return { tail, commit };
    }
    return own;
  }

  /**
   * Asks all voters for their terms and last log positions, and the other members of the cluster if
   * that is not enough. Returns null if too few voters answer. Also returns null if this replica has
   * lost its configuration. Such a replica must be removed from the partition and added again.
   */
  private async askAll(): Promise<PeerKnowledge | null> {
    const { self, members } = this.options;
    const own = buildRecoveryStatusReply(this.partition);
    const answers = new Map<NodeName, ReplicaRecoveryStatusReply | null>([[self, own]]);
    if (!this.isNewcomer && own.conf.voters.length === 0) return null;
    const isCovered = (): boolean => coversAllQuorums(answers, this.isNewcomer ? null : self);
    await this.collectAnswers(answers, unasked(answers));
    if (!isCovered()) {
      // The voters that this replica knows of may all have handed the partition to other nodes.
      const others = (members?.() ?? []).filter((node) => !answers.has(node));
      await this.collectAnswers(answers, others);
      if (!isCovered()) return null;
    }
    let highest = own.term;
    let [holder, most] = [self, own];
    for (const [name, answer] of answers) {
      if (answer === null) continue;
      highest = asRaftTerm(Math.max(highest, answer.term));
      const isAsMuch = isAtLeastAsUpToDate(answer.last, most.last);
      const isMore = isAsMuch && !isAtLeastAsUpToDate(most.last, answer.last);
      if (isMore || (isAsMuch && !isVoter(holder, most) && isVoter(name, answer))) {
        [holder, most] = [name, answer];
      }
    }
    return { term: highest, floor: most.last, holder, mayLead: isVoter(holder, most) };
  }

  /** Adds the answers of `nodes`, and of all voters that any answer names, to `answers`. */
  private async collectAnswers(
    answers: Map<NodeName, ReplicaRecoveryStatusReply | null>,
    nodes: readonly NodeName[],
  ): Promise<void> {
    for (let next = nodes; next.length > 0; next = unasked(answers)) {
      const found = await Promise.all(
        next.map((node) => queryReplicaStatus(this.options.transport, node, this.partition.id)),
      );
      for (const [at, node] of next.entries()) answers.set(node, found[at] ?? null);
    }
  }

  private isWhole(floor: LogPosition): boolean {
    const { stored, state } = this.partition;
    const index = stored.lastIndex();
    const lastTerm = stored.termAt(index);
    return (
      state === 'corrupt' &&
      lastTerm !== null &&
      isAtLeastAsUpToDate({ index, term: lastTerm }, floor)
    );
  }

  private heal(): void {
    if (this.healing) return;
    this.healing = true;
    const { stored, replica } = this.partition;
    const { term: at, vote, commit } = replica.status();
    // Cap the commit index at the last stored entry, because the Raft core may know of committed
    // entries that are not on this disk yet.
    const hardState = { term: at, vote, commit: asLogIndex(Math.min(commit, stored.lastIndex())) };
    this.options.log
      .heal(this.partition.id, hardState)
      .then(
        () => (this.isStopped ? undefined : this.host.onHealed()),
        (error: unknown) => this.host.onLogFailed(error),
      )
      .catch((error: unknown) => this.host.onFailed(error));
  }
}

const NO_VOTERS: ConfState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/**
 * Builds this replica's answer to a recovering peer. A joining replica reports no voters, because
 * its initial configuration may be long out of date.
 */
export function buildRecoveryStatusReply({
  replica,
  refill,
}: Partition): ReplicaRecoveryStatusReply {
  const status = replica.status();
  return {
    term: status.term,
    conf: refill?.isNewcomer === true ? NO_VOTERS : status.confInForce,
    confIndex: status.confInForceIndex,
    settledIndex: status.confIndex,
    last: { index: status.lastIndex, term: status.lastTerm },
    isDamaged: refill !== null,
  };
}

const halvesOf = ({ conf }: ReplicaRecoveryStatusReply): (readonly NodeName[])[] => [
  conf.voters,
  conf.votersOutgoing,
];

const isVoter = (name: NodeName, answer: ReplicaRecoveryStatusReply): boolean =>
  halvesOf(answer).some((voters) => voters.includes(name));

type Answers = ReadonlyMap<NodeName, ReplicaRecoveryStatusReply | null>;

const unasked = (answers: Answers): NodeName[] => {
  const told = [...answers.values()].flatMap((answer) => (answer === null ? [] : halvesOf(answer)));
  return [...new Set(told.flat())].filter((voter) => !answers.has(voter));
};

/**
 * Returns true if enough peers have answered for recovery to be safe: every quorum that `self`
 * could have been part of must contain an undamaged peer that answered. A joining replica passes
 * null for `self`, and then all quorums are checked. All quorums are also checked if no known
 * configuration names `self` as a voter, because a lost one may have done so.
 *
 * Configurations older than the latest committed configuration are ignored. Any log that contains
 * the newer configuration also contains the entries committed under the older ones.
 */
function coversAllQuorums(answers: Answers, self: NodeName | null): boolean {
  const told = [...answers.values()].filter((answer) => answer !== null);
  const whole = told.filter(({ isDamaged }) => !isDamaged);
  const settled = Math.max(0, ...whole.map(({ settledIndex }) => settledIndex));
  const current = told
    .filter(({ confIndex }) => confIndex >= settled)
    .flatMap(halvesOf)
    .filter((voters) => voters.length > 0);
  const own = current.filter((voters) => self !== null && voters.includes(self));
  const concerned = own.length > 0 ? own : current;
  const isWhole = (voter: NodeName): boolean => answers.get(voter)?.isDamaged === false;
  const isMet = (voters: readonly NodeName[]): boolean =>
    voters.filter((voter) => !isWhole(voter)).length <= voters.length >> 1;
  return concerned.length > 0 && concerned.every(isMet);
}

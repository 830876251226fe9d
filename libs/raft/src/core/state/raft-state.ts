import { invariant, seededRandom, appendToSmallArray } from '@metad/foundation';
import type { LogIndex, NodeName, Term } from '@metad/foundation';
import type { Message } from '../message.js';
import type { ReadState, Role } from '../ready.js';
import type { LogPosition, ReplicaOptions } from '../replica.js';
import type { RaftLog } from '../log/raft-log.js';
import type { MembershipHistory } from '../membership/membership-history.js';
import type { LeaderState } from '../leading/leader-state.js';

/**
 * The complete state of one replica. Message handlers mutate it and have no other effects.
 * `create-replica.ts` wraps it in the public `Replica` interface.
 */
export interface RaftState {
  readonly options: ReplicaOptions;
  readonly self: NodeName;
  readonly log: RaftLog;
  readonly confs: MembershipHistory;
  role: Role;
  term: Term;
  vote: NodeName | null;
  leader: NodeName | null;
  /** The leader's state, or null if this replica is not the leader. */
  leadership: LeaderState | null;
  /** Votes received in the current campaign, or null if this replica is not campaigning. */
  votes: Map<NodeName, boolean> | null;
  /**
   * The log position that a candidate must reach to get this replica's vote. It is set only while
   * the replica may have lost entries. See `Replica.restrain`.
   */
  floor: LogPosition | null;
  /** True if a leadership transfer started the current campaign. */
  transferCampaign: boolean;
  /** Ticks since the election timer was reset or, on a leader, since the last quorum check. */
  electionElapsed: number;
  /** The randomized election timeout in ticks. It is chosen anew on every timer reset. */
  electionDeadline: number;
  /**
   * Number of ticks since the last message from a leader. The replica ignores vote requests while
   * this is below the election timeout.
   */
  leaderSilence: number;
  /**
   * Number of random election timeouts chosen so far. This count and the random seed together
   * determine the next timeout.
   */
  draws: number;
  /** Messages that can be sent immediately. */
  messages: readonly Message[];
  /** Messages that must wait until all earlier writes are durable. */
  messagesAfterPersist: readonly Message[];
  readStates: readonly ReadState[];
  /**
   * The term that the previous `Ready` reported to the driver. The `reported…` fields are compared
   * with the current state to detect changes.
   */
  reportedTerm: Term;
  reportedVote: NodeName | null;
  reportedCommit: LogIndex;
  reportedRole: Role;
  reportedLeader: NodeName | null;
}

/**
 * Resets the election timer to a random value in [timeout, 2 × timeout), which makes split votes
 * unlikely (thesis §3.4).
 */
export function resetElectionTimer(raft: RaftState): void {
  const timeout = raft.options.electionTimeoutTicks;
  raft.draws += 1;
  raft.electionElapsed = 0;
  const random = seededRandom(Math.imul(raft.options.seed, 0x9e3779b1) + raft.draws);
  raft.electionDeadline = timeout + random.below(timeout);
}

/**
 * Returns true if this replica may start an election. Returns false for a learner, for a voter
 * whose removal is committed, and for a replica that is recovering lost entries.
 */
export const canStartElection = (raft: RaftState): boolean =>
  raft.floor === null && raft.confs.isElectable(raft.self, raft.log.commitIndex);

/**
 * Returns true if this replica is the leader or has recently heard from one. It then ignores vote
 * requests (leader stickiness, thesis §4.2.3, §9.6).
 */
export function hasRecentLeader(raft: RaftState): boolean {
  if (raft.role === 'leader') return true;
  return raft.leader !== null && raft.leaderSilence < raft.options.electionTimeoutTicks;
}

/** Queues a message that depends on no unsaved state and can be sent immediately. */
export function queueOutgoingMessage(raft: RaftState, message: Message): void {
  raft.messages = appendToSmallArray(raft.messages, message);
}

/** Queues a message that must not be sent until all current state is durable. */
export function sendAfterPersist(raft: RaftState, message: Message): void {
  raft.messagesAfterPersist = appendToSmallArray(raft.messagesAfterPersist, message);
}

/** Queues a message that must not be sent until the current term is durable. */
export function sendAfterTermPersisted(raft: RaftState, message: Message): void {
  if (raft.log.durableTerm === raft.term) queueOutgoingMessage(raft, message);
  else sendAfterPersist(raft, message);
}

/** Returns the leader's state. Only handlers that run on a leader may call this. */
export function requireLeaderState(raft: RaftState): LeaderState {
  invariant(raft.leadership !== null, 'a leader must have leader state');
  return raft.leadership;
}

export function queueReadIndexResult(raft: RaftState, context: number, index: LogIndex): void {
  raft.readStates = appendToSmallArray(raft.readStates, { context, index });
}

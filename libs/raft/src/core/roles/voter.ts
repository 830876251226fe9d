import type { PreVoteRequest, VoteRequest } from '../message.js';
import { isAtLeastAsUpToDate } from '../log/raft-log.js';
import {
  resetElectionTimer,
  sendAfterPersist,
  sendAfterTermPersisted,
} from '../state/raft-state.js';
import type { RaftState } from '../state/raft-state.js';

/**
 * Returns true if the candidate's log is at least as up to date as this replica's log. If this
 * replica is recovering from data loss, the candidate's log must also reach the position `floor`,
 * which covers the lost entries.
 */
function isComplete(
  raft: RaftState,
  { lastIndex, lastTerm }: VoteRequest | PreVoteRequest,
): boolean {
  const { floor, log } = raft;
  if (floor !== null && !isAtLeastAsUpToDate({ index: lastIndex, term: lastTerm }, floor))
    return false;
  return log.isUpToDate(lastIndex, lastTerm);
}

/**
 * Grants at most one vote per term, to a candidate whose log is at least as up to date as this one.
 * A learner votes too, because it may not know yet that it has been promoted.
 */
export function onVote(raft: RaftState, request: VoteRequest): void {
  const free = raft.vote === null && raft.leader === null;
  const granted = (free || raft.vote === request.from) && isComplete(raft, request);
  if (granted) {
    raft.vote = request.from;
    resetElectionTimer(raft);
  }
  const { self: from, term } = raft;
  sendAfterPersist(raft, { kind: 'voteResponse', from, to: request.from, term, granted });
}

/** Replies whether this replica would vote in the requested term, without recording a vote. */
export function onPreVote(raft: RaftState, request: PreVoteRequest): void {
  const granted = request.term > raft.term && isComplete(raft, request);
  const term = granted ? request.term : raft.term;
  const { self: from } = raft;
  sendAfterTermPersisted(raft, { kind: 'preVoteResponse', from, to: request.from, term, granted });
}

import { asLogIndex } from '@metad/foundation';
import type { LogIndex, NodeName } from '@metad/foundation';
import type { PeerProgress } from './peer-progress.js';
import { highestValueReachedByQuorum } from '../membership/quorum.js';
import {
  queueReadIndexResult,
  requireLeaderState,
  sendAfterTermPersisted,
} from '../state/raft-state.js';
import type { RaftState } from '../state/raft-state.js';
import { broadcastHeartbeat } from './replicate.js';
import type { LeaderState } from './leader-state.js';

// Linearizable reads with ReadIndex (thesis §6.4). A read may use the leader's commit index once a
// quorum confirms that the leader still led after the read arrived. Reads that arrive between two
// Readys share one numbered round. Heartbeats carry the latest round number, and a response
// confirms all rounds up to that number, so a later heartbeat makes up for a lost one.

/** Maximum number of pending reads on a leader. Further reads are rejected. */
export const pendingReadsMax = 4_096;

export interface PendingReadIndexRequest {
  /** The follower that requested the read, or null if the leader itself did. */
  readonly from: NodeName | null;
  readonly context: number;
}

export interface ReadIndexRound {
  readonly round: number;
  readonly index: LogIndex;
  readonly reads: readonly PendingReadIndexRequest[];
}

const REFUSED = asLogIndex(0);

/** Queues a read request on the leader for the next ReadIndex round, or rejects it. */
export function queueReadIndexRequest(raft: RaftState, read: PendingReadIndexRequest): void {
  const leadership = requireLeaderState(raft);
  if (raft.log.commitIndex < leadership.termStart) {
    // Reject the read. Until a new leader has committed an entry of its own term, its commit index
    // may not cover all entries that earlier leaders committed.
    answer(raft, read, REFUSED);
  } else if (heldReads(leadership) >= pendingReadsMax) {
    answer(raft, read, REFUSED);
  } else {
    leadership.waitingReads.push(read);
    leadership.flushNeeded = true;
  }
}

/** Starts one ReadIndex round for all waiting reads. */
export function startReadIndexRound(raft: RaftState, leadership: LeaderState): void {
  leadership.lastReadRound += 1;
  leadership.readRounds.push({
    round: leadership.lastReadRound,
    index: raft.log.commitIndex,
    reads: leadership.waitingReads,
  });
  leadership.waitingReads = [];
  if (leadership.self !== null) leadership.self.readRound = leadership.lastReadRound;
  broadcastHeartbeat(raft, leadership);
  answerQuorumConfirmedReads(raft, leadership);
}

const readRoundOf = (peer: PeerProgress): number => peer.readRound;

/** Answers the reads of every round that a quorum has confirmed. */
export function answerQuorumConfirmedReads(raft: RaftState, leadership: LeaderState): void {
  const confirmed = highestValueReachedByQuorum(leadership.electorate, readRoundOf);
  let done = 0;
  for (const round of leadership.readRounds) {
    if (round.round > confirmed) break;
    for (const read of round.reads) answer(raft, read, round.index);
    done += 1;
  }
  if (done > 0) leadership.readRounds.splice(0, done);
}

/** Rejects all pending reads when the leader steps down, because it can no longer confirm them. */
export function rejectPendingReads(raft: RaftState, leadership: LeaderState): void {
  for (const round of leadership.readRounds) {
    for (const read of round.reads) answer(raft, read, REFUSED);
  }
  for (const read of leadership.waitingReads) answer(raft, read, REFUSED);
}

function heldReads(leadership: LeaderState): number {
  let held = leadership.waitingReads.length;
  for (const round of leadership.readRounds) held += round.reads.length;
  return held;
}

function answer(raft: RaftState, read: PendingReadIndexRequest, index: LogIndex): void {
  if (read.from === null) {
    queueReadIndexResult(raft, read.context, index);
    return;
  }
  const { self: from, term } = raft;
  const to = read.from;
  sendAfterTermPersisted(raft, {
    kind: 'readIndexResponse',
    from,
    to,
    term,
    context: read.context,
    index,
  });
}

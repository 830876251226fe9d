import { unreachable } from '@metad/foundation';
import type { AppendResponse, HeartbeatResponse, MessageOf } from '../message.js';
import { requireLeaderState, type RaftState } from '../state/raft-state.js';
import { maybeCommit } from '../leading/commit.js';
import type { LeaderState } from '../leading/leader-state.js';
import { answerQuorumConfirmedReads, queueReadIndexRequest } from '../leading/reads.js';
import { maybeSendTimeoutNow } from '../leading/transfer.js';
import type { PeerProgress } from '../leading/peer-progress.js';
import { onPreVote, onVote } from './voter.js';
import { ignoreMessage, type RoleHandlers } from './role-handlers.js';

function onAppendResponse(raft: RaftState, response: AppendResponse): void {
  const leadership = requireLeaderState(raft);
  const peer = leadership.of(response.from);
  if (peer === null) return; // The peer has been removed from the configuration.
  peer.recentActive = true;
  leadership.flushNeeded = true;
  if (response.rejected) onRejection(raft, peer, response);
  else onMatch(raft, leadership, peer, response);
}

/**
 * Handles a follower's rejection of an append by lowering the next index to send. The leader skips
 * all conflicting entries at once, instead of one entry per round trip (Raft thesis §3.5).
 */
function onRejection(raft: RaftState, peer: PeerProgress, response: AppendResponse): void {
  const hint = raft.log.conflictHint(response.hintIndex, response.hintTerm);
  peer.backOff(response.index, hint);
}

function onMatch(
  raft: RaftState,
  leadership: LeaderState,
  peer: PeerProgress,
  response: AppendResponse,
): void {
  const news = peer.acknowledge(response.index);
  if (peer.state === 'replicate') peer.inflights.freeTo(response.index);
  else if (peer.state === 'probe') peer.becomeReplicate();
  else if (peer.match >= peer.snapshotIndex || peer.match + 1 >= raft.log.firstIndex()) {
    peer.becomeReplicate();
  }
  if (!news) return;
  maybeSendTimeoutNow(raft, leadership, peer);
  maybeCommit(raft, leadership);
}

function onHeartbeatResponse(raft: RaftState, response: HeartbeatResponse): void {
  const leadership = requireLeaderState(raft);
  const peer = leadership.of(response.from);
  if (peer === null) return;
  peer.recentActive = true;
  peer.probeSent = false;
  if (peer.state === 'replicate' && peer.inflights.isFull()) peer.inflights.freeFirst();
  if (peer.match < raft.log.lastIndex || peer.state === 'probe') {
    peer.nudge = true;
    leadership.flushNeeded = true;
  }
  if (response.readRound > peer.readRound) {
    peer.readRound = response.readRound;
    answerQuorumConfirmedReads(raft, leadership);
  }
}

function onReadIndex(raft: RaftState, request: MessageOf<'readIndex'>): void {
  queueReadIndexRequest(raft, { from: request.from, context: request.context });
}

/** Throws on a message from a second leader in the same term, which violates election safety. */
function onOtherLeader(): void {
  unreachable('a term has one leader' as never);
}

export const leaderHandlers: RoleHandlers = {
  vote: onVote,
  preVote: onPreVote,
  voteResponse: ignoreMessage,
  preVoteResponse: ignoreMessage,
  append: onOtherLeader,
  appendResponse: onAppendResponse,
  commit: onOtherLeader,
  heartbeat: onOtherLeader,
  heartbeatResponse: onHeartbeatResponse,
  installSnapshot: onOtherLeader,
  readIndex: onReadIndex,
  readIndexResponse: ignoreMessage,
  timeoutNow: ignoreMessage,
};

import type { MessageOf } from '../message.js';
import { recordVote } from './election.js';
import type { RaftState } from '../state/raft-state.js';
import { onPreVote, onVote } from './voter.js';
import {
  onAppend,
  onCommit,
  onHeartbeat,
  onInstallSnapshot,
  onReadIndexResponse,
  refuseRead,
  yieldTo,
} from './follower.js';
import { ignore } from './handler-row.js';
import type { HandlerRow } from './handler-row.js';

function onVoteResponse(raft: RaftState, response: MessageOf<'voteResponse'>): void {
  recordVote(raft, response.from, response.granted);
}

/** Counts a pre-vote response. A grant for the term of an earlier campaign is ignored. */
function onPreVoteResponse(raft: RaftState, response: MessageOf<'preVoteResponse'>): void {
  if (response.granted && response.term !== raft.term + 1) return;
  recordVote(raft, response.from, response.granted);
}

export const candidateHandlers: HandlerRow = {
  vote: onVote,
  preVote: onPreVote,
  voteResponse: onVoteResponse,
  preVoteResponse: ignore,
  append: yieldTo(onAppend),
  appendResponse: ignore,
  commit: yieldTo(onCommit),
  heartbeat: yieldTo(onHeartbeat),
  heartbeatResponse: ignore,
  installSnapshot: yieldTo(onInstallSnapshot),
  readIndex: refuseRead,
  readIndexResponse: onReadIndexResponse,
  timeoutNow: ignore,
};

export const preCandidateHandlers: HandlerRow = {
  ...candidateHandlers,
  voteResponse: ignore,
  preVoteResponse: onPreVoteResponse,
};

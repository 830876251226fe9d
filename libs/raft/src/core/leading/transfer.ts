import type { NodeName } from '@metad/foundation';
import type { PeerProgress } from './peer-progress.js';
import { requireLeaderState, queueOutgoingMessage } from '../state/raft-state.js';
import type { RaftState } from '../state/raft-state.js';
import type { LeaderState } from './leader-state.js';

// Leadership transfer (thesis §3.10). The leader stops accepting proposals, brings the target up to
// date, and sends it `timeoutNow`. The transfer ends when the leader sees a higher term, and is
// aborted after one election timeout.

/**
 * Starts transferring leadership to the node `to`. Does nothing if `to` is this node, is not a
 * voter, or is already the target of a running transfer.
 */
export function startLeadershipTransfer(raft: RaftState, to: NodeName): void {
  const leadership = requireLeaderState(raft);
  const target = leadership.of(to);
  if (target === null || target.learner || to === raft.self) return;
  if (leadership.transferTarget === to) return;
  leadership.transferTarget = to;
  leadership.transferElapsed = 0;
  leadership.flushNeeded = true;
  target.nudge = target.match < raft.log.lastIndex;
  maybeSendTimeoutNow(raft, leadership, target);
}

export function abortLeadershipTransfer(leadership: LeaderState): void {
  leadership.transferTarget = null;
  leadership.transferElapsed = 0;
}

/** Sends `timeoutNow` to the transfer target once it has the leader's whole log. */
export function maybeSendTimeoutNow(
  raft: RaftState,
  leadership: LeaderState,
  peer: PeerProgress,
): void {
  if (leadership.transferTarget !== peer.name || peer.match !== raft.log.lastIndex) return;
  sendTimeoutNow(raft, peer);
}

export function sendTimeoutNow(raft: RaftState, peer: PeerProgress): void {
  queueOutgoingMessage(raft, {
    kind: 'timeoutNow',
    from: raft.self,
    to: peer.name,
    term: raft.term,
  });
}

import type { NodeName } from '@metad/foundation';
import type { PeerProgress } from './peer-progress.js';
import { leadershipOf, send } from '../state/raft-state.js';
import type { RaftState } from '../state/raft-state.js';
import type { Leadership } from './leadership.js';

// Leadership transfer (thesis §3.10). The leader stops accepting proposals, brings the target up to
// date, and sends it `timeoutNow`. The transfer ends when the leader sees a higher term, and is
// aborted after one election timeout.

/** Starts a leadership transfer. Does nothing unless `to` is another voter and a new target. */
export function startTransfer(raft: RaftState, to: NodeName): void {
  const leadership = leadershipOf(raft);
  const target = leadership.of(to);
  if (target === null || target.learner || to === raft.self) return;
  if (leadership.transferTarget === to) return;
  leadership.transferTarget = to;
  leadership.transferElapsed = 0;
  leadership.flushNeeded = true;
  target.nudge = target.match < raft.log.lastIndex;
  maybeOrderCampaign(raft, leadership, target);
}

export function abortTransfer(leadership: Leadership): void {
  leadership.transferTarget = null;
  leadership.transferElapsed = 0;
}

/** Sends `timeoutNow` to the transfer target once it has the leader's whole log. */
export function maybeOrderCampaign(
  raft: RaftState,
  leadership: Leadership,
  peer: PeerProgress,
): void {
  if (leadership.transferTarget !== peer.name || peer.match !== raft.log.lastIndex) return;
  orderCampaign(raft, peer);
}

export function orderCampaign(raft: RaftState, peer: PeerProgress): void {
  send(raft, { kind: 'timeoutNow', from: raft.self, to: peer.name, term: raft.term });
}

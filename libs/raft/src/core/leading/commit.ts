import { invariant, asLogIndex } from '@metad/foundation';
import { highestValueReachedByQuorum } from '../membership/quorum.js';
import type { PeerProgress } from './peer-progress.js';
import type { RaftState } from '../state/raft-state.js';
import { becomeFollower } from '../roles/transitions.js';
import type { LeaderState } from './leader-state.js';
import { proposeMembershipChange } from './propose.js';
import { sendTimeoutNow } from './transfer.js';

const matchOf = (peer: PeerProgress): number => peer.match;

/**
 * Advances the commit index to the highest entry that a quorum has stored, if that entry is from
 * the current term. An entry from an older term may still be overwritten (thesis figure 3.7), so it
 * is committed only together with a later entry from the current term.
 */
export function maybeCommit(raft: RaftState, leadership: LeaderState): void {
  const reached = highestValueReachedByQuorum(leadership.electorate, matchOf);
  if (reached <= raft.log.commitIndex) return;
  const index = asLogIndex(reached);
  if (!raft.log.matches(index, raft.term)) return;
  raft.log.commitTo(index);
  leadership.countCommitted(index);
  leadership.flushNeeded = true;
  maybeLeaveJoint(raft, leadership);
  maybeStepDownAfterRemoval(raft, leadership);
}

/**
 * Proposes the change that ends joint consensus, once the joint configuration is committed. During
 * a leadership transfer the leader rejects that proposal, so this function is called again on every
 * tick.
 */
export function maybeLeaveJoint(raft: RaftState, leadership: LeaderState): void {
  if (leadership.electorate.votersOutgoing.length === 0) return;
  const { latest, latestIndex } = raft.confs;
  if (!latest.autoLeave || latestIndex > raft.log.commitIndex) return;
  proposeMembershipChange(raft, leadership, { steps: [], autoLeave: false });
}

/**
 * If a committed change has removed or demoted the leader, transfers leadership to the most
 * up-to-date voter and steps down.
 */
function maybeStepDownAfterRemoval(raft: RaftState, leadership: LeaderState): void {
  if (leadership.self?.learner === false) return;
  if (raft.confs.latestIndex > raft.log.commitIndex) return;
  let successor: PeerProgress | null = null;
  for (const peer of leadership.peers) {
    if (!peer.learner && (successor === null || peer.match > successor.match)) successor = peer;
  }
  invariant(successor !== null, 'a configuration has voters');
  sendTimeoutNow(raft, successor);
  becomeFollower(raft, raft.term, null);
}

import { isVoter } from './membership/configuration.js';
import { highestValueReachedByQuorum } from './membership/quorum.js';
import { startPreVote } from './roles/election.js';
import { maybeLeaveJoint } from './leading/commit.js';
import type { LeaderState } from './leading/leader-state.js';
import { broadcastHeartbeat } from './leading/replicate.js';
import { abortLeadershipTransfer } from './leading/transfer.js';
import type { PeerProgress } from './leading/peer-progress.js';
import type { RaftState } from './state/raft-state.js';
import { becomeFollower } from './roles/transitions.js';

/**
 * Number of election timeouts that the leader waits for the result of a snapshot transfer. After
 * that, the leader treats the transfer as failed.
 */
const snapshotTimeouts = 10;

/** Advances a replica's time by one tick. Returns true if the tick may have produced work. */
export function tick(raft: RaftState): boolean {
  raft.electionElapsed += 1;
  if (raft.leadership !== null) return tickLeader(raft, raft.leadership);
  raft.leaderSilence += 1;
  if (raft.electionElapsed < raft.electionDeadline) return false;
  startPreVote(raft);
  return true;
}

function tickLeader(raft: RaftState, leadership: LeaderState): boolean {
  const { electionTimeoutTicks, heartbeatTicks } = raft.options;
  if (raft.electionElapsed >= electionTimeoutTicks) {
    raft.electionElapsed = 0;
    if (!checkQuorum(raft, leadership)) return true;
  }
  tickTransfer(raft, leadership);
  for (const peer of leadership.peers) tickSnapshot(raft, leadership, peer);
  maybeLeaveJoint(raft, leadership);
  leadership.heartbeatElapsed += 1;
  if (leadership.heartbeatElapsed < heartbeatTicks) return leadership.flushNeeded;
  leadership.heartbeatElapsed = 0;
  broadcastHeartbeat(raft, leadership);
  return true;
}

const activeOf = (peer: PeerProgress): number => (peer.recentActive ? 1 : 0);

/** A leader that has not heard from a quorum for an election timeout steps down (thesis §6.2). */
function checkQuorum(raft: RaftState, leadership: LeaderState): boolean {
  if (leadership.self !== null) leadership.self.recentActive = true;
  const active = highestValueReachedByQuorum(leadership.electorate, activeOf) >= 1;
  for (const peer of leadership.peers) {
    peer.wasActive = peer.recentActive;
    peer.recentActive = false;
  }
  if (!active) becomeFollower(raft, raft.term, null);
  return active;
}

function tickTransfer(raft: RaftState, leadership: LeaderState): void {
  const target = leadership.transferTarget;
  if (target === null) return;
  leadership.transferElapsed += 1;
  const late = leadership.transferElapsed >= raft.options.electionTimeoutTicks;
  if (late || !isVoter(raft.confs.latest, target)) abortLeadershipTransfer(leadership);
}

function tickSnapshot(raft: RaftState, leadership: LeaderState, peer: PeerProgress): void {
  if (peer.state !== 'snapshot') return;
  peer.snapshotTicks += 1;
  if (peer.snapshotTicks < snapshotTimeouts * raft.options.electionTimeoutTicks) return;
  peer.becomeProbe();
  leadership.flushNeeded = true;
}

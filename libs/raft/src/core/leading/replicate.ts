import { asLogIndex, EMPTY_LIST } from '@metad/foundation';
import type { LogIndex } from '@metad/foundation';
import { totalEntryBytes } from '../entry.js';
import type { PeerProgress } from './peer-progress.js';
import { queueOutgoingMessage } from '../state/raft-state.js';
import type { RaftState } from '../state/raft-state.js';
import type { LeaderState } from './leader-state.js';

/** Sends a peer its missing entries, up to the in-flight limit, and the current commit index. */
export function replicateTo(raft: RaftState, peer: PeerProgress): void {
  const { log } = raft;
  while (!peer.isPaused()) {
    const behind = peer.next <= log.lastIndex;
    if (!behind && !peer.nudge && peer.state !== 'probe') break;
    const prevIndex = asLogIndex(peer.next - 1);
    const prevTerm = log.termAt(prevIndex);
    const entries = behind ? log.read(peer.next, raft.options.appendBytesMax) : EMPTY_LIST;
    if (prevTerm === null || entries === null) {
      sendSnapshot(raft, peer);
      return;
    }
    const { self: from, term } = raft;
    const commit = log.commitIndex;
    const to = peer.name;
    queueOutgoingMessage(raft, {
      kind: 'append',
      from,
      to,
      term,
      prevIndex,
      prevTerm,
      commit,
      entries,
    });
    const last = asLogIndex(prevIndex + entries.length);
    // Record the commit index that the follower will adopt. A follower caps the leader's commit
    // index at the last entry of the append.
    peer.recordSentCommit(commit < last ? commit : last);
    peer.sent(last, totalEntryBytes(entries));
  }
  sendCommitNotice(raft, peer);
}

/**
 * Returns the commit index that the leader may send to a peer. The value is capped at the peer's
 * match index, because the peer's later entries may differ from the leader's.
 */
const commitFor = (raft: RaftState, peer: PeerProgress): LogIndex =>
  peer.match < raft.log.commitIndex ? peer.match : raft.log.commitIndex;

/**
 * Sends the leader's commit index to a follower, if that lets the follower commit more entries than
 * the previously sent index did.
 */
function sendCommitNotice(raft: RaftState, peer: PeerProgress): void {
  const commit = commitFor(raft, peer);
  if (commit <= peer.sentCommit) return;
  const { self: from, term } = raft;
  queueOutgoingMessage(raft, { kind: 'commit', from, to: peer.name, term, commit });
  peer.recordSentCommit(commit);
}

/** Starts sending the latest snapshot to a peer that needs entries which are already compacted. */
function sendSnapshot(raft: RaftState, peer: PeerProgress): void {
  if (!peer.recentActive) return;
  const snapshot = raft.log.snapshot();
  peer.becomeSnapshot(snapshot.index);
  const { self: from, term } = raft;
  queueOutgoingMessage(raft, { kind: 'installSnapshot', from, to: peer.name, term, snapshot });
}

/** Sends a heartbeat to every peer. */
export function broadcastHeartbeat(raft: RaftState, leadership: LeaderState): void {
  const { self: from, term } = raft;
  const readRound = leadership.lastReadRound;
  for (const peer of leadership.peers) {
    const commit = commitFor(raft, peer);
    queueOutgoingMessage(raft, { kind: 'heartbeat', from, to: peer.name, term, commit, readRound });
  }
}

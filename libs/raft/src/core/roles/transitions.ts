import { invariant, asLogIndex, asRaftTerm as asTerm } from '@metad/foundation';
import type { NodeName, Term } from '@metad/foundation';
import type { Entry, EntryKind, ConfChange } from '../entry.js';
import type { RaftState } from '../state/raft-state.js';
import { resetElectionTimer } from '../state/raft-state.js';
import { LeaderState } from '../leading/leader-state.js';
import { rejectPendingReads } from '../leading/reads.js';

const EMPTY = new Uint8Array(0);

/** Becomes a follower in the current or a later term. `leader` is null if it is not known yet. */
export function becomeFollower(raft: RaftState, term: Term, leader: NodeName | null): void {
  invariant(term >= raft.term, 'the term never goes back');
  if (term > raft.term) {
    raft.term = term;
    raft.vote = null;
  }
  if (raft.leadership !== null) rejectPendingReads(raft, raft.leadership);
  raft.role = 'follower';
  raft.leader = leader;
  raft.leadership = null;
  raft.votes = null;
  resetElectionTimer(raft);
}

/** Becomes a pre-candidate, which changes neither the term nor the vote (thesis §9.6). */
export function becomePreCandidate(raft: RaftState): void {
  invariant(raft.role !== 'leader', 'a leader does not campaign');
  raft.role = 'preCandidate';
  raft.leader = null;
  raft.votes = new Map([[raft.self, true]]);
  raft.transferCampaign = false;
  resetElectionTimer(raft);
}

/** Becomes a candidate in a new term. The candidate's own vote counts once it is durable. */
export function becomeCandidate(raft: RaftState, transfer: boolean): void {
  invariant(raft.role !== 'leader', 'a leader does not campaign');
  raft.role = 'candidate';
  raft.leader = null;
  raft.term = asTerm(raft.term + 1);
  raft.vote = raft.self;
  raft.votes = new Map();
  raft.transferCampaign = transfer;
  resetElectionTimer(raft);
}

/** Becomes the leader and appends a no-op entry for the new term (thesis §3.6.2, §6.4). */
export function becomeLeader(raft: RaftState): void {
  invariant(raft.role === 'candidate', 'only a candidate is elected');
  invariant(raft.log.durableTerm === raft.term, 'a leader has made its term and vote durable');
  raft.role = 'leader';
  raft.leader = raft.self;
  raft.votes = null;
  raft.electionElapsed = 0;
  raft.leadership = new LeaderState(raft, asLogIndex(raft.log.lastIndex + 1));
  appendAsLeader(raft, [newEntry(raft, 'noop', EMPTY, null)]);
}

/** Creates an entry in the current term with the next log index. */
export const newEntry = (
  raft: RaftState,
  kind: EntryKind,
  data: Uint8Array,
  change: ConfChange | null,
): Entry => ({ index: asLogIndex(raft.log.lastIndex + 1), term: raft.term, kind, data, change });

/** Appends the leader's new entries. A leader never overwrites entries in its own log. */
export function appendAsLeader(raft: RaftState, entries: readonly Entry[]): void {
  invariant(entries[0]?.index === raft.log.lastIndex + 1, 'a leader never rewrites its own log');
  raft.log.append(entries);
  const leadership = raft.leadership;
  invariant(leadership !== null, 'only a leader makes entries');
  leadership.flushNeeded = true;
  if (raft.confs.follow(entries)) leadership.followConf(raft);
}

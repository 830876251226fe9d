import { asLogIndex, EMPTY_LIST, appendToSmallArray } from '@metad/foundation';
import { totalEntryBytes } from '../entry.js';
import type { ConfChange, Entry } from '../entry.js';
import { applyConfChange, isJointConfiguration } from '../membership/configuration.js';
import type { RaftState } from '../state/raft-state.js';
import type { ProposeResult } from '../replica.js';
import { appendAsLeader, newEntry } from '../roles/transitions.js';
import type { LeaderState } from './leader-state.js';

type Refusal = Extract<ProposeResult, { accepted: false }>['reason'];

const EMPTY = new Uint8Array(0);
const refused = (reason: Refusal): ProposeResult => ({ accepted: false, reason });

/** Returns the reason why the leader cannot accept proposals now, or null if it can. */
function refusalOf(leadership: LeaderState): Refusal | null {
  if (leadership.self === null) return 'removed';
  return leadership.transferTarget === null ? null : 'transferring';
}

function accept(raft: RaftState, entries: readonly Entry[]): ProposeResult {
  const index = asLogIndex(raft.log.lastIndex + 1);
  appendAsLeader(raft, entries);
  return { accepted: true, index, term: raft.term };
}

/** Appends a batch of commands to the leader's log. Either all are accepted or none. */
export function proposeCommands(raft: RaftState, datas: readonly Uint8Array[]): ProposeResult {
  const { leadership } = raft;
  if (leadership === null) return refused('notLeader');
  const refusal = refusalOf(leadership);
  if (refusal !== null) return refused(refusal);
  const first = raft.log.lastIndex + 1;
  const { term } = raft;
  let entries: readonly Entry[] = EMPTY_LIST;
  for (const data of datas) {
    const index = asLogIndex(first + entries.length);
    entries = appendToSmallArray(entries, { index, term, kind: 'command', data, change: null });
  }
  const bytes = totalEntryBytes(entries);
  const before = leadership.uncommittedBytes;
  // The size limit applies only if some entries are already uncommitted. Otherwise a batch that is
  // larger than the limit could never be accepted.
  if (before > 0 && before + bytes > raft.options.uncommittedBytesMax) {
    return refused('uncommittedFull');
  }
  leadership.countProposed(asLogIndex(first + entries.length - 1), bytes);
  return accept(raft, entries);
}

/**
 * Appends a membership change. It is rejected until the previous change and this term's no-op are
 * committed, because two leaders could otherwise create configurations with disjoint quorums.
 */
export function proposeMembershipChange(
  raft: RaftState,
  leadership: LeaderState | null,
  change: ConfChange,
): ProposeResult {
  if (leadership === null) return refused('notLeader');
  const refusal = refusalOf(leadership);
  if (refusal !== null) return refused(refusal);
  const { commitIndex } = raft.log;
  if (commitIndex < leadership.termStart || commitIndex < raft.confs.latestIndex) {
    return refused('confInFlight');
  }
  const conf = raft.confs.latest;
  if (isJointConfiguration(conf) && change.steps.length > 0) return refused('confInFlight');
  if (applyConfChange(conf, change) === null) return refused('invalidConf');
  return accept(raft, [newEntry(raft, 'conf', EMPTY, change)]);
}

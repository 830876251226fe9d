import type { Entry } from '../entry.js';
import { changedConf } from '../membership/configuration.js';
import type {
  AppendRequest,
  AppendResponse,
  HeartbeatResponse,
  Message,
  MessageOf,
} from '../message.js';
import type { RaftState } from './raft-state.js';

/**
 * Why a message was not taken. A peer may be confused, hostile, or have lost its memory; whatever
 * it says, this replica changes nothing and goes on. Invariants are for what this replica does.
 *
 * - `receiver`: addressed to somebody else.
 * - `term`: so far above every known term that no elections can have led there.
 * - `leader`: from a second leader of the present term.
 * - `log`: entries with holes, with terms that fall, or in conflict with what is committed here.
 * - `index`: an answer about entries that this leader does not have.
 * - `forgotten`: the leader counts on entries that this replica has acknowledged and does not have:
 *   its disk has lost them. The driver must bring the replica back like a damaged one.
 */
export type Refusal = 'receiver' | 'term' | 'leader' | 'log' | 'index' | 'forgotten';

/** Elections that fail raise the term one by one: a leap beyond this is none of their making. */
const termLeapMax = 1_000_000;

/** Null when the message can be taken. Looks at each message before anything changes. */
export function refusalOf(raft: RaftState, message: Message): Refusal | null {
  if (message.to !== raft.self) return 'receiver';
  if (message.term > raft.term + termLeapMax) return 'term';
  if (message.term < raft.term) return null; // Answered or dropped as a voice from the past.
  switch (message.kind) {
    case 'append':
      return leaderRefusal(raft, message) ?? appendRefusal(raft, message);
    case 'commit':
    case 'heartbeat':
      return (
        leaderRefusal(raft, message) ?? (message.commit > raft.log.lastIndex ? 'forgotten' : null)
      );
    case 'installSnapshot':
      return leaderRefusal(raft, message) ?? snapshotRefusal(message);
    case 'appendResponse':
    case 'heartbeatResponse':
      return message.term === raft.term ? answerRefusal(raft, message) : null;
    default:
      return null;
  }
}

/** A term has one leader: who speaks as another one is confused or lies. */
function leaderRefusal(raft: RaftState, { term, from }: Message): Refusal | null {
  if (term > raft.term || raft.leader === null || raft.leader === from) return null;
  return 'leader';
}

function appendRefusal(raft: RaftState, append: AppendRequest): Refusal | null {
  const { prevIndex, prevTerm, entries, term } = append;
  const { log } = raft;
  if (prevTerm > term) return 'log';
  if (prevIndex < log.commitIndex) return null; // Old news.
  // Where it does not fit it is rejected, and the leader asks further back, but to the commit only.
  if (!log.matches(prevIndex, prevTerm)) return prevIndex === log.commitIndex ? 'log' : null;
  let before = prevTerm;
  let next = prevIndex + 1;
  for (const entry of entries) {
    if (entry.index !== next || entry.term < before || entry.term > term) return 'log';
    before = entry.term;
    next += 1;
  }
  return entries.some(isChange) && !fitsChanges(raft, append) ? 'log' : null;
}

const isChange = ({ change }: Entry): boolean => change !== null;

/** Each membership change makes sense after the one before it. */
function fitsChanges(raft: RaftState, { entries }: AppendRequest): boolean {
  let conf = raft.confs.before(entries[0]?.index ?? raft.log.lastIndex);
  for (const { change } of entries) {
    if (change === null) continue;
    const changed = changedConf(conf, change);
    if (changed === null) return false;
    conf = changed;
  }
  return true;
}

const snapshotRefusal = ({ snapshot, term }: MessageOf<'installSnapshot'>): Refusal | null =>
  snapshot.term > term || snapshot.conf.voters.length === 0 ? 'log' : null;

function answerRefusal(
  { leadership, log }: RaftState,
  answer: AppendResponse | HeartbeatResponse,
): Refusal | null {
  if (leadership === null) return null;
  const isPossible =
    answer.kind === 'heartbeatResponse'
      ? answer.readRound <= leadership.lastReadRound
      : answer.rejected || answer.index <= log.lastIndex;
  return isPossible ? null : 'index';
}

import { asLogIndex } from '@metad/foundation';
import type { NodeName } from '@metad/foundation';
import type { ConfState, Entry } from '../../../core/index.js';
import type { RaftState } from '../../../core/state/raft-state.js';
import { assertInvariant } from './violation.js';

interface Applied {
  readonly term: number;
  readonly data: string;
  readonly digest: number;
  readonly by: NodeName;
}

/** The complete Raft state of one node, as exposed to the invariant checks. */
export interface ObservedNodeState {
  readonly name: NodeName;
  readonly life: number;
  readonly raft: RaftState;
}

/**
 * The most recently observed state of a replica, taken while its node was a cluster member and ran
 * with its registered disk.
 */
export interface LastObservedReplica {
  readonly raft: RaftState;
  readonly at: number;
  /**
   * True if the replica was running normally: it was not stopped and was not recovering from log
   * damage.
   */
  readonly isWhole: boolean;
}

/** Maximum time that a leader may take to notice that another node is down, in milliseconds. */
const failureDetectionMs = 2_500;

interface Seen {
  life: number;
  term: number;
  commit: number;
  applied: number;
  role: string;
  lastIndex: number;
}

const fingerprint = (entry: Entry): string =>
  entry.change === null ? Buffer.from(entry.data).toString('latin1') : JSON.stringify(entry.change);

/**
 * Observes all nodes of a simulation and checks the invariants of SPEC.md that span several nodes,
 * which no single node can check.
 */
export class Oracle {
  readonly applied = new Map<number, Applied>();
  appliedMax = 0;
  /** The highest retention horizon that any node has applied. */
  horizon = 0;
  /** Maps each command id to the log index at which the command took effect. */
  readonly effects = new Map<string, number>();
  /** For each log index, the term in which it was first observed to be committed. */
  private readonly commitTerms = new Map<number, number>();
  private commitMax = 0;
  private readonly leaders = new Map<number, NodeName>();
  private readonly seen = new Map<NodeName, Seen>();

  /**
   * Called when a node applies a log entry. Checks that all nodes apply the same entry at this
   * index and reach the same state hash, and that no command takes effect twice.
   */
  onApply(by: NodeName, entry: Entry, effect: string | null, digest: number): void {
    const data = fingerprint(entry);
    const known = this.applied.get(entry.index);
    if (known === undefined) {
      this.applied.set(entry.index, { term: entry.term, data, digest, by });
      this.appliedMax = Math.max(this.appliedMax, entry.index);
    } else {
      const same = known.term === entry.term && known.data === data;
      const both = `${known.by}: ${known.data}@${known.term}, ${by}: ${data}@${entry.term}`;
      assertInvariant(same, () => `state machine safety: index ${entry.index} differs (${both})`);
      assertInvariant(
        known.digest === digest,
        () => `digests differ at ${entry.index}: ${by}, ${known.by}`,
      );
    }
    if (effect === null) return;
    const before = this.effects.get(effect) ?? entry.index;
    assertInvariant(
      before === entry.index,
      () => `exactly once: ${effect} took effect at ${before} and at ${entry.index}`,
    );
    this.effects.set(effect, entry.index);
  }

  onRestore(by: NodeName, index: number, digest: number): void {
    const known = this.applied.get(index);
    if (known === undefined) return;
    assertInvariant(
      known.digest === digest,
      () =>
        `state machine safety: ${by} restored a snapshot whose digest differs at index ${index}`,
    );
  }

  /**
   * Checks one running node after an event. Returns true if the node changed role or term, or
   * advanced its commit index as leader.
   */
  observe(witness: ObservedNodeState): boolean {
    const { name, life, raft } = witness;
    const { role, term, log } = raft;
    let seen = this.seen.get(name);
    if (seen === undefined) {
      seen = { life: -1, term: 0, commit: 0, applied: 0, role: '', lastIndex: 0 };
      this.seen.set(name, seen);
    }
    if (seen.life === life) observeSameLife(seen, raft);
    for (; this.commitMax < log.commitIndex; this.commitMax += 1) {
      this.commitTerms.set(this.commitMax + 1, term);
    }
    if (role === 'leader') this.observeLeader(witness, seen);
    const won = seen.role !== role || seen.term !== term;
    const telling = won || (role === 'leader' && seen.commit < log.commitIndex);
    seen.life = life;
    seen.term = term;
    seen.commit = log.commitIndex;
    seen.applied = log.appliedIndex;
    seen.role = role;
    seen.lastIndex = log.lastIndex;
    return telling;
  }

  private observeLeader({ name, life, raft }: ObservedNodeState, seen: Seen): void {
    const { term, log } = raft;
    if (seen.role === 'leader' && seen.term === term && seen.life === life) return;
    const known = this.leaders.get(term) ?? name;
    assertInvariant(
      known === name,
      () => `election safety: ${known} and ${name} are both leader in term ${term}`,
    );
    this.leaders.set(term, name);
    // Check Raft's leader completeness property: the leader's log must contain every entry that was
    // committed in an earlier term. Entries committed in the same or a later term are skipped,
    // because delayed votes can elect a leader after the other nodes have moved on to a later term.
    for (let index: number = log.firstIndex(); index <= this.appliedMax; index += 1) {
      const committed = this.applied.get(index)?.term;
      if (committed === undefined) continue;
      if ((this.commitTerms.get(index) ?? committed) >= term) continue;
      assertInvariant(
        log.lastIndex >= index,
        () =>
          `leader completeness: ${name}, leader of term ${term}, lacks committed entry ${index}`,
      );
      const held = log.termAt(asLogIndex(index));
      if (held === null) continue;
      assertInvariant(
        held === committed,
        () =>
          `leader completeness: ${name}, leader of term ${term}, has a different entry at committed index ${index}`,
      );
    }
  }

  /** Checks that a majority of the proposed voters was recently alive. */
  onProposed(
    by: NodeName,
    { voters }: ConfState,
    replicas: readonly LastObservedReplica[],
    now: number,
  ): void {
    const there = replicas.filter(
      ({ at, raft }) => voters.includes(raft.self) && at > now - failureDetectionMs,
    );
    const names = there.map(({ raft }) => raft.self);
    assertInvariant(
      names.length * 2 > voters.length,
      () =>
        `membership: ${by} proposed the voters ${voters.join()}, of which only ${names.join()} are alive`,
    );
  }

  /** Log matching: two logs that agree on the term of an entry agree on everything before it. */
  compareLogs(witnesses: readonly ObservedNodeState[]): void {
    witnesses.forEach((a, at) => {
      for (const b of witnesses.slice(at + 1)) compareTwo(a, b);
    });
  }
}

function observeSameLife(seen: Seen, { self, role, term, log }: RaftState): void {
  assertInvariant(term >= seen.term, () => `the term of ${self} decreased from ${seen.term}`);
  assertInvariant(log.commitIndex >= seen.commit, () => `the commit index of ${self} decreased`);
  assertInvariant(log.appliedIndex >= seen.applied, () => `the applied index of ${self} decreased`);
  assertInvariant(
    log.appliedIndex <= log.commitIndex,
    () => `${self} applied an uncommitted entry`,
  );
  const leads = role === 'leader' && seen.role === 'leader' && term === seen.term;
  assertInvariant(
    !leads || log.lastIndex >= seen.lastIndex,
    () => `leader append-only: the log of leader ${self} became shorter`,
  );
}

function compareTwo(a: ObservedNodeState, b: ObservedNodeState): void {
  const [one, other] = [a.raft.log, b.raft.log];
  const first = Math.max(one.firstIndex(), other.firstIndex());
  let agreed = false;
  for (let at = Math.min(one.lastIndex, other.lastIndex); at >= first; at -= 1) {
    const same = one.termAt(asLogIndex(at)) === other.termAt(asLogIndex(at));
    assertInvariant(
      same || !agreed,
      () =>
        `log matching: the logs of ${a.name} and ${b.name} differ at index ${at} but agree at a later index`,
    );
    agreed ||= same;
  }
}

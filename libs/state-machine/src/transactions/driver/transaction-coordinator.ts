import { MetadError } from '@metad/contract';
import { asPartitionId, invariant, type LogIndex, type PartitionId } from '@metad/foundation';
import type { ApplyResult, PartitionIndex, RejectedCommandOutcome } from '../../outcome.js';
import {
  abortPart,
  commitPart,
  decideToCommit,
  decideToReject,
  type EntryReference,
  type ResolveEntryPayload,
} from '../transaction-entries.js';
import {
  mergePartOutcomes,
  type PreparedResult,
  type ResolveResult,
} from '../transaction-results.js';
import type { CommitRecord } from '../transactions-view.js';
import { DecisionDeadline } from './decision-deadline.js';
import type { DecisionHold } from './decision-hold.js';
import type { LeaderCaller } from './leader-caller.js';
import type { PartLeader } from './part-leader.js';
import type { ReferenceProber } from './reference-prober.js';
import {
  leaveToSweep,
  notLeaderError,
  preparationTimeError,
  unconfirmedCommitError,
} from './transaction-errors.js';
import { planOtherParts, type DrivenCommand } from './transaction-plan.js';
import type { TransactionPorts } from './transaction-ports.js';

/** Time for which a reply waits for the other parts to confirm a commit. */
const confirmationWaitMs = 3_000;

/** The prepared parts of a transaction: the home's, then those of steps, then those of claims. */
type PreparedParts = [home: PreparedResult, ...others: PreparedResult[]];

/** A part or a probe has rejected the request. */
interface Rejected {
  readonly outcome: RejectedCommandOutcome;
  /** The partition of the rejected steps, or null if a claim or a reference is the cause. */
  readonly partition: PartitionId | null;
}

/** Every part is prepared, and the probes were answered at the entries in `needs`. */
interface Agreed {
  readonly needs: readonly EntryReference[];
}

/** The attempt was aborted and is not remembered, because no leader of a partition answered. */
export interface Interruption {
  readonly leaderless: PartitionId;
  /** The time limits that a further attempt inherits. */
  readonly deadline: DecisionDeadline;
}

type Commit = Pick<CommitRecord, 'decision' | 'others'>;

export const partName = (partition: PartitionId, index: LogIndex): string =>
  `${partition}.${index}`;

/** Runs a step for a committed transaction, and reports its failure as OUTCOME_UNKNOWN. */
async function afterCommit<Value>(
  partition: PartitionId,
  step: () => Promise<Value>,
): Promise<Value> {
  try {
    return await step();
  } catch (error) {
    throw error instanceof MetadError ? unconfirmedCommitError(partition) : error;
  }
}

/**
 * Takes a transaction from its prepared home to its reply.
 *
 * Invariants:
 * - Only the call that prepared the home's part proposes its commit, and only once. The other parts
 *   may therefore be aborted as soon as that proposal is known not to take effect.
 * - A rejection is reported only after the home remembers it, so it is final for the command id.
 * - An undecided transaction never waits for a leader while it holds locks.
 * - Once the transaction may have committed, the only error is OUTCOME_UNKNOWN.
 */
export class TransactionCoordinator {
  /** The partition that each running transaction last waited for, by the `partName` of its home. */
  private readonly awaited = new Map<string, PartitionId>();
  /** The entry with which each other part of a commit record has acknowledged the commit. */
  private readonly acknowledgements = new WeakMap<EntryReference, EntryReference>();

  constructor(
    private readonly ports: TransactionPorts,
    private readonly partLeader: PartLeader,
    private readonly leaderCaller: LeaderCaller,
    private readonly referenceProber: ReferenceProber,
    private readonly hold: DecisionHold,
  ) {}

  /** Returns null unless this node is driving the transaction that has the given part at its home. */
  awaitedPartition(home: PartitionId, part: LogIndex): PartitionId | null {
    return this.awaited.get(partName(home, part)) ?? null;
  }

  async drive(
    driven: DrivenCommand,
    home: PreparedResult,
    deadline = new DecisionDeadline(this.ports.clock),
  ): Promise<ApplyResult | Interruption> {
    const name = partName(driven.partition, home.part.index);
    const parts: PreparedParts = [home];
    try {
      const result = await this.prepareOthers(driven, name, parts, deadline);
      this.awaited.set(name, driven.partition);
      if ('needs' in result) {
        // A transaction whose home has all steps changes the tables with a single entry, so it
        // needs no hold.
        const holdEnded =
          (driven.parts?.length ?? 1) > 1 ? this.hold.endBefore(deadline.dueAt) : null;
        if (holdEnded !== null) await holdEnded;
        return await this.commit(driven, parts, result);
      }
      if ('outcome' in result) return await this.reject(parts, result);
      await this.abort(parts);
      return result;
    } finally {
      this.awaited.delete(name);
    }
  }

  /** Adds a position that covers all parts to the remembered result of a committed transaction. */
  async answerRetry<Result extends ApplyResult>(
    driven: DrivenCommand,
    result: Result,
  ): Promise<Result> {
    const { partition: home, namespace, request, parts } = driven;
    if (parts === undefined || !result.outcome.accepted) return result;
    driven.onWait?.('parts');
    const record = await afterCommit(home, async () => {
      const id = request.commandId.toLowerCase();
      const found = this.ports
        .machine(home)
        .transactions.commitRecords()
        .find((one) => one.namespace === namespace && one.commandId.toLowerCase() === id);
      if (found !== undefined) await this.commitOthers(found);
      return found;
    });
    const others = parts.slice(1).map(async (part, at): Promise<PartitionIndex> => {
      const partition = asPartitionId(part.partition);
      const other = record?.others[at];
      if (other !== undefined) return [partition, this.acknowledgedIndex(other)];
      return [partition, await afterCommit(partition, () => this.ports.readIndex(partition))];
    });
    return { ...result, indexes: [[home, result.outcome.index], ...(await Promise.all(others))] };
  }

  /** Commits the parts that have not acknowledged yet. Returns their results, or null for each other. */
  commitOthers({ decision, others }: Commit): Promise<(ResolveResult | null)[]> {
    const dueAt = this.ports.clock.monotonic() + confirmationWaitMs;
    const results = others.map(async (other) => {
      if (this.acknowledgements.has(other)) return null;
      const { partition, index } = other;
      const result = await this.leaderCaller
        .call(partition, dueAt, (leader) => leader.resolve(partition, commitPart(index, decision)))
        .catch(leaveToSweep);
      if (result !== null) this.acknowledgements.set(other, result.entry);
      return result;
    });
    return Promise.all(results);
  }

  /** Returns the entries that committed the other parts, or null unless all have acknowledged. */
  acknowledgementsOf({ others }: Commit): EntryReference[] | null {
    const entries = others.flatMap((other) => this.acknowledgements.get(other) ?? []);
    return entries.length === others.length ? entries : null;
  }

  /**
   * Appends to `parts` until one is rejected or unanswered, and probes once all are prepared. Aborts
   * all parts before it throws.
   */
  private async prepareOthers(
    driven: DrivenCommand,
    name: string,
    parts: PreparedParts,
    deadline: DecisionDeadline,
  ): Promise<Agreed | Rejected | Interruption> {
    try {
      driven.onWait?.('parts');
      for (const { partition, payload } of planOtherParts(
        driven,
        parts[0].part,
        parts,
        this.ports,
      )) {
        // A deposed coordinator cannot commit, and its locks would delay the retry.
        if (!this.ports.leads(driven.partition)) throw notLeaderError(driven.partition);
        if (!deadline.allowsFurtherPart) throw preparationTimeError(partition);
        this.awaited.set(name, partition);
        const result = await this.leaderCaller.callOnce(partition, deadline.dueAt, (leader) =>
          leader.prepare(partition, payload),
        );
        if (result === null) return { leaderless: partition, deadline };
        if (result.status === undefined) {
          invariant(!result.outcome.accepted, 'a part must be either prepared or rejected');
          return { partition: 'commands' in payload ? partition : null, outcome: result.outcome };
        }
        parts.push(result);
        deadline.recordPrepared(parts.length);
      }
      const probing = parts.map(({ part: { partition }, references }) => ({
        partition,
        references,
      }));
      const verdict = await this.referenceProber.check(driven, probing, deadline.dueAt, false);
      if ('needs' in verdict) return verdict;
      if ('leaderless' in verdict) return { ...verdict, deadline };
      const { index, time } = parts[0].outcome;
      return {
        partition: null,
        outcome: { accepted: false, index, time, record: undefined, ...verdict },
      };
    } catch (error) {
      await this.abort(parts);
      throw error;
    }
  }

  private async commit(
    driven: DrivenCommand,
    parts: PreparedParts,
    { needs }: Agreed,
  ): Promise<ApplyResult> {
    const [{ part: home }, ...rest] = parts;
    const withSteps = parts.slice(0, driven.parts?.length ?? 1);
    const expected = mergePartOutcomes(withSteps.map(({ outcome }) => outcome));
    const references = rest.map(({ part }) => part);
    let decided: ResolveResult;
    const { transactions } = this.ports.machine(home.partition);
    try {
      decided = await this.decide(home, decideToCommit(home.index, references, expected, needs));
    } catch (error) {
      if (error instanceof MetadError && error.definite) await this.abort(parts);
      throw error;
    }
    // The sweep finds the acknowledgements through the objects in the commit record.
    const others = transactions.commitRecord(home.index)?.others ?? references;
    const results = [decided, ...(await this.commitOthers({ decision: decided.entry, others }))];
    const outcome = mergePartOutcomes(
      withSteps.map((part, at) => results[at]?.outcome ?? part.outcome),
    );
    // The reply needs no acknowledgement of a claim, which stays locked until it is committed.
    const indexes = others
      .slice(0, withSteps.length - 1)
      .map((other): PartitionIndex => [other.partition, this.acknowledgedIndex(other)]);
    return { duplicate: false, outcome, indexes: [[home.partition, outcome.index], ...indexes] };
  }

  private async reject(
    [{ part: home }, ...rest]: PreparedParts,
    { partition, outcome }: Rejected,
  ): Promise<ApplyResult> {
    const decision = this.decide(home, decideToReject(home.index, outcome.rejection));
    const [{ entry }] = await Promise.all([decision, this.abort(rest)]);
    const indexes: PartitionIndex[] = [[home.partition, entry.index]];
    if (partition !== null) indexes.push([partition, outcome.index]);
    return { duplicate: false, outcome: { ...outcome, index: entry.index }, indexes };
  }

  private async decide(home: EntryReference, payload: ResolveEntryPayload): Promise<ResolveResult> {
    const result = await this.partLeader.resolve(home.partition, payload);
    // Another leader has aborted the transaction in the meantime.
    if (result.status === 'unknown') throw notLeaderError(home.partition);
    return result;
  }

  private async abort(parts: readonly PreparedResult[]): Promise<void> {
    const aborts = parts.map(({ part: { partition, index } }) =>
      this.partLeader.leaderOf(partition).resolve(partition, abortPart(index)).catch(leaveToSweep),
    );
    await Promise.all(aborts);
  }

  private acknowledgedIndex(other: EntryReference): LogIndex {
    const entry = this.acknowledgements.get(other);
    if (entry === undefined) throw unconfirmedCommitError(other.partition);
    return entry.index;
  }
}

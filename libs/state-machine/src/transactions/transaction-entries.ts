/**
 * The log entries of two-phase commit. A *part* is the steps of a transaction that fall into one
 * partition, or its claims there. The index of the entry that prepared a part identifies it. The
 * *home* is the partition of the first part, and the `resolve` of that part is the decision.
 */
import type { CommandMeta, CommandRequest } from '@metad/contract';
import type { Rejection } from '@metad/eventsourcing';
import type { LogIndex, PartitionId, Term } from '@metad/foundation';
import type { PartSteps } from '@metad/kinds/rules';
import type { RequestHash } from '../deduplication/repeated-command.js';
import type { AcceptedCommandOutcome } from '../outcome.js';
import type { ClaimChange } from '../unique-values/claims.js';

/** Identifies an entry in the log of any partition. */
export interface EntryReference {
  readonly partition: PartitionId;
  readonly index: LogIndex;
  readonly term: Term;
}

/** The fields of a request that each of its parts carries. */
export interface PartEnvelope extends Pick<CommandRequest, 'commandId' | 'deadline'> {
  readonly namespace: string;
  /** `Transaction`, or the name of the command that changes a unique value. */
  readonly command: string;
  readonly meta?: CommandMeta;
  readonly provedBy?: string | null;
}

/** Prepares the first part of a `Transaction`. Only this part is deduplicated. */
export interface HomePrepare extends PartEnvelope, PartSteps {
  readonly home: null;
  /** The result of `hashRequest` for the whole request. */
  readonly requestHash: RequestHash;
  /** The request's `barrierId`. The leader has seen the outcomes of the request's predecessors. */
  readonly barrierId?: string;
}

/** Prepares further steps. While the part is open, a repeated entry returns the first result. */
export interface StepsPrepare extends PartEnvelope, PartSteps {
  /** The home's part. */
  readonly home: EntryReference;
}

/** Prepares all claims of a transaction in one partition. It is repeatable like `StepsPrepare`. */
export interface ClaimsPrepare extends PartEnvelope {
  readonly home: EntryReference;
  readonly claims: readonly ClaimChange[];
  /** The number of added claims that replace claims in other partitions, and so need no quota. */
  readonly replacements?: number;
}

export type PrepareEntryPayload = HomePrepare | StepsPrepare | ClaimsPrepare;

/** What the home remembers of an accepted transaction that has steps in other partitions. */
export type OutcomeSummary = Pick<AcceptedCommandOutcome, 'changed' | 'version' | 'fence'>;

/** What the home remembers of another part's rejection. It contains no value of a record. */
export interface RejectionSummary extends Pick<Rejection, 'code' | 'rule'> {
  /** The position of the rejected step. */
  readonly at?: number;
  /** The names of the fields of a violated unique constraint or reference. */
  readonly fields?: readonly string[];
}

/** Create it with `decideToCommit`, `decideToReject`, `commitPart` or `abortPart`. */
export interface ResolveEntryPayload {
  readonly part: LogIndex;
  readonly commit: boolean;
  /** The entries that a restore must keep if it keeps this one. */
  readonly needs: readonly EntryReference[];
  /** In a decision to commit, the transaction's other parts. */
  readonly others?: readonly EntryReference[];
  readonly summary?: OutcomeSummary;
  readonly rejection?: RejectionSummary;
}

export interface ForgetEntryPayload {
  /** The home's parts whose commit records are removed. */
  readonly parts: readonly LogIndex[];
  /** The `ResolveResult.entry` of all their other parts. `highestNeeds` shortens the list. */
  readonly needs: readonly EntryReference[];
}

/**
 * Commits the home's part. `outcome` is the result of `mergePartOutcomes`, and `probed` has the
 * entries at which probes were answered.
 */
export const decideToCommit = (
  part: LogIndex,
  others: readonly EntryReference[],
  { changed, version, fence }: OutcomeSummary,
  probed: readonly EntryReference[] = [],
): ResolveEntryPayload => ({
  part,
  commit: true,
  needs: highestNeeds([...others, ...probed]),
  others,
  summary: { changed, version, fence },
});

/** Aborts the home's part, and remembers that another part was rejected. */
export function decideToReject(
  part: LogIndex,
  { code, rule, details }: Rejection,
): ResolveEntryPayload {
  const { at, fields } = (details ?? {}) as Partial<RejectionSummary>;
  const rejection = {
    code,
    rule,
    ...(at !== undefined && { at }),
    ...((rule === 'unique' || rule === 'reference-exists') && fields !== undefined && { fields }),
  };
  return { ...abortPart(part), rejection };
}

/** Commits a part other than the home's. */
export const commitPart = (part: LogIndex, decision: EntryReference): ResolveEntryPayload => ({
  part,
  commit: true,
  needs: [decision],
});

/** Aborts any part. Nothing is remembered, so a retry of the request runs again. */
export const abortPart = (part: LogIndex): ResolveEntryPayload => ({
  part,
  commit: false,
  needs: [],
});

/** Returns the latest of the given entries in each partition, ordered by partition. */
export function highestNeeds(needs: Iterable<EntryReference>): EntryReference[] {
  const highest = new Map<PartitionId, EntryReference>();
  for (const need of needs) {
    if (need.index > (highest.get(need.partition)?.index ?? 0)) highest.set(need.partition, need);
  }
  return [...highest.values()].sort((a, b) => a.partition - b.partition);
}

// The results of the entries that transactions affect. They are JSON, so peers can exchange them.
import type { LogIndex } from '@metad/foundation';
import type { AcceptedCommandOutcome, ApplyResult } from '../outcome.js';
import type { PausedResult } from '../pause/pause-rules.js';
import { needsProbes, type ReferenceEffects } from '../references/reference-effects.js';
import type { RetentionEntryResult } from '../retention/erasure.js';
import type { ClaimChange } from '../unique-values/claims.js';
import type { EntryReference } from './transaction-entries.js';

/** The entry changed nothing and is not remembered. Propose it again once `by` is resolved. */
export interface LockedResult {
  readonly status: 'locked';
  /** An open part that locks one of the entry's keys or its command id. */
  readonly by: LogIndex;
}

/** The partition has no room for another open part. Nothing changed or is remembered. */
export interface FullResult {
  readonly status: 'full';
}

/**
 * A command of a gathered namespace deletes a target whose referrers are still being counted. Nothing
 * changed or is remembered.
 */
export interface UncountedResult {
  readonly status: 'uncounted';
}

/** A command in the field `after` has no outcome in the partition. Nothing changed or is remembered. */
export interface EarlyResult {
  readonly status: 'early';
}

/** The entry opened a part, which keeps its keys locked until a `resolve` names it. */
export interface PreparedResult {
  readonly status: 'prepared';
  readonly part: EntryReference;
  /** The outcome if the part commits, except that the commit sets the times of changed records. */
  readonly outcome: AcceptedCommandOutcome;
  /** The claims that the part's steps gain and lose. */
  readonly claims: readonly ClaimChange[];
  readonly references?: ReferenceEffects;
}

/** The effects of a command that other partitions may have to check. */
export type ForeignEffects = Pick<PreparedResult, 'claims' | 'references'>;

/** Returns true if a command with these effects becomes the home's part of a transaction. */
export const needsOtherPartitions = ({ claims, references }: ForeignEffects): boolean =>
  claims.length > 0 || needsProbes(references);

/**
 * The result of a `command` entry. It is `prepared` if the command changes a unique value or needs
 * a probe in a spread namespace, which makes the command the home's part of a transaction.
 */
export type CommandResult = PrepareResult | UncountedResult | EarlyResult;

/**
 * The result of a `prepare` entry. An `ApplyResult` opens no part. At the home it is the final
 * answer: a duplicate or a rejection. Elsewhere it is a rejection, which is not remembered there.
 */
export type PrepareResult = ApplyResult | LockedResult | FullResult | PausedResult | PreparedResult;

/** The result of one request in a `renewals` entry. */
export type RenewalResult = ApplyResult | LockedResult;

export type EraseResult = RetentionEntryResult | LockedResult;

export interface ResolveResult {
  /**
   * `unknown` means that an earlier entry resolved the part. A decision to commit has then not been
   * made by this entry, and only a commit record shows whether an earlier one made it.
   */
  readonly status: 'committed' | 'aborted' | 'unknown';
  /** The `resolve` entry itself. */
  readonly entry: EntryReference;
  /** The part's final outcome, or null unless the status is `committed`. */
  readonly outcome: AcceptedCommandOutcome | null;
}

export const isLocked = (result: object): result is LockedResult =>
  (result as Partial<LockedResult>).status === 'locked';

/**
 * Combines the outcomes of a transaction's parts into the outcome that one batch of all steps would
 * have. The home's outcome comes first. The outcomes of claims are ignored.
 */
export function mergePartOutcomes(
  outcomes: readonly AcceptedCommandOutcome[],
): AcceptedCommandOutcome {
  const home = outcomes[0] as AcceptedCommandOutcome;
  const parts = outcomes.filter(hasPositions);
  if (parts.length === 0) return home;
  const last = parts.reduce((a, b) => (b.positions.record > a.positions.record ? b : a));
  return {
    accepted: true,
    changed: parts.some(({ changed }) => changed),
    version: last.version,
    fence: last.fence,
    index: home.index,
    time: home.time,
    events: inStepOrder(parts.map(({ events, positions }) => [events, positions.events])),
    record: last.record,
    reads: inStepOrder(parts.map(({ reads = [], positions }) => [reads, positions.reads])),
  };
}

type PartOutcome = AcceptedCommandOutcome & Required<Pick<AcceptedCommandOutcome, 'positions'>>;

const hasPositions = (outcome: AcceptedCommandOutcome): outcome is PartOutcome =>
  outcome.positions !== undefined;

export function inStepOrder<Item>(
  lists: [items: readonly Item[], positions: readonly number[]][],
): Item[] {
  const all: { item: Item; step: number }[] = [];
  for (const [items, positions] of lists)
    items.forEach((item, at) => all.push({ item, step: positions[at] ?? 0 }));
  return all.sort((a, b) => a.step - b.step).map(({ item }) => item);
}

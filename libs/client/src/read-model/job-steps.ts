/**
 * Derives the next step of a read model's job from its state. `JobDriver` performs the step.
 *
 *     start → catch-up → reach-limit → conclude
 *
 * When the scratch tables have caught up, both feeds get one limit. The limit is what lets a job
 * compare the two sets of tables at exactly one position.
 *
 * After a restore, a `history` model first asks what was lost. If that is none of its events, it continues
 * instead, in whichever phase its job is.
 */
import type { DefaultsReply, LineageReply } from '@metad/contract';
import { hasReached } from '../cqrs/checkpoint.js';
import { findConflictStep } from './conflict-retries.js';
import { planContinuation, type Continuation } from './continuation.js';
import {
  describeTrim,
  describeWaiting,
  findIrreproducible,
  findJobCause,
  findMissingBase,
  findObstacle,
  haveDefaultsChanged,
  needsLineage,
} from './job-rules.js';
import {
  positionOf,
  type Job,
  type JobCause,
  type ModelState,
  type FeedName,
} from './model-state.js';
import { furthestOf, incarnationOf, isSameIncarnation } from './positions.js';
import type { ReadModelReport } from './read-model-handle.js';
import type { TableDifferences } from './tables/index.js';

export type JobResult = { readonly report: ReadModelReport } | { readonly error: string };

export type JobStep =
  /** No job is due, or the job waits for its feed, a handler or an operator. */
  | { readonly type: 'none' }
  /** A restore has lost none of the live tables' events, so they continue, and any job ends. */
  | { readonly type: 'continue'; readonly plan: Continuation }
  /** The defaults of the kinds have changed, which makes a rebuild necessary. */
  | { readonly type: 'note-defaults' }
  /** The model needs a rebuild that nobody has requested. */
  | { readonly type: 'start'; readonly cause: JobCause }
  /** Two rows conflict, which a new snapshot may resolve. */
  | { readonly type: 'retry-conflict'; readonly key: string }
  /** The scratch tables are at `position`, and get a limit once that is near the end of the log. */
  | { readonly type: 'catch-up'; readonly position: string }
  /** These feeds have not reached the limit yet. */
  | { readonly type: 'reach-limit'; readonly feeds: readonly FeedName[] }
  /** The scratch tables will not reach the limit soon, so the live tables must go on. */
  | { readonly type: 'lift-limit' }
  /** The job compares the tables, and a rebuild applies the differences or begins to wait. */
  | { readonly type: 'conclude' }
  /** Finishing the job would be pointless. */
  | { readonly type: 'end-early'; readonly result: JobResult };

/** What the nodes have reported. A fact is absent if the model does not need it. */
export interface ClusterFacts {
  /** The way from the incarnation of a `history` model's live tables to the present one. */
  readonly lineage?: LineageReply | 'pending';
  /** The present defaults of a `records` model's kinds. */
  readonly defaults?: DefaultsReply | undefined;
}

/** What the next step depends on, apart from the stored state. */
export interface StepFacts extends ClusterFacts {
  readonly hasOnBase: boolean;
  /** True if the feeds have had their present limit for too long. */
  readonly isLimitOverdue: boolean;
}

const NONE: JobStep = { type: 'none' };

export function findNextStep(state: ModelState, facts: StepFacts): JobStep {
  const { model, live, build } = state;
  const { lineage } = facts;
  if (lineage === 'pending') return NONE;
  const plan = findContinuation(state, facts);
  if (plan?.gap === null && !isSameIncarnation(plan.position, positionOf(live) ?? plan.position))
    return { type: 'continue', plan };
  if (model.job === null) return findStepWithoutJob(state, facts);
  if (build.fatalError !== undefined)
    return { type: 'end-early', result: { error: build.fatalError } };
  if (isLimitUseless(state, facts)) return { type: 'lift-limit' };
  const conflictStep = findConflictStep(state);
  if (conflictStep !== null) return conflictStep;
  const position = positionOf(build);
  if (position === null) return NONE;
  const result = findEarlyResult(state, model.job, facts, plan);
  if (result !== null) return { type: 'end-early', result };
  if (build.failure !== null || describeWaiting(state) !== null) return NONE;
  if (build.limit === null) return { type: 'catch-up', position };
  // The lineage must reach the restore from which the scratch tables were built.
  const isInformed = lineage === undefined || lineage.incarnation === incarnationOf(position);
  if (isAtLimit(state)) return isInformed ? { type: 'conclude' } : NONE;
  const isBehind = (feed: FeedName): boolean => !hasReached(positionOf(state[feed]), build.limit);
  return { type: 'reach-limit', feeds: (['live', 'build'] as const).filter(isBehind) };
}

/** Returns how live tables that cannot follow the log would continue, if the nodes have reported that. */
export function findContinuation(
  state: ModelState,
  { lineage }: ClusterFacts,
): Continuation | undefined {
  const position = positionOf(state.live);
  if (typeof lineage !== 'object' || position === null || !needsLineage(state)) return undefined;
  return planContinuation(state.live, position, lineage);
}

function findStepWithoutJob(state: ModelState, { defaults }: ClusterFacts): JobStep {
  const cause = findNecessaryJob(state);
  if (cause !== null) return { type: 'start', cause };
  // The necessary job has halted, and only an operator starts another.
  if (findJobCause(state.live) !== null) return NONE;
  if (defaults !== undefined && haveDefaultsChanged(state, defaults))
    return { type: 'note-defaults' };
  return findConflictStep(state) ?? NONE;
}

/** Returns the cause of a job that must start now. A job that has halted does not start again. */
export function findNecessaryJob({ model, live }: ModelState): JobCause | null {
  const cause = findJobCause(live);
  return model.job === null && cause !== model.halt?.cause ? cause : null;
}

function isLimitUseless({ live, build }: ModelState, facts: StepFacts): boolean {
  // Scratch tables that have begun again leave the live ones alone with the limit.
  if (build.limit === null) return live.limit !== null;
  return positionOf(build) === null || build.failure !== null || facts.isLimitOverdue;
}

function findEarlyResult(
  state: ModelState,
  job: Job,
  facts: StepFacts,
  plan: Continuation | undefined,
): JobResult | null {
  const { horizon } = state.build;
  const notCompared =
    horizon === null ? findIrreproducible(state.live, plan) : describeTrim(horizon);
  if (job.type === 'verify' && notCompared !== null)
    return { report: reportOf(state, null, notCompared) };
  const error = facts.hasOnBase ? null : findMissingBase(state);
  return error === null ? null : { error };
}

export const withLimit = (
  { live, build }: ModelState,
  limit: string | null,
): Partial<ModelState> => ({
  live: { ...live, limit },
  build: { ...build, limit },
});

/** Neither feed has passed the limit, so applying the scratch tables takes no reader back in time. */
export function withCommonLimit(state: ModelState): Partial<ModelState> {
  const [live, build] = [positionOf(state.live), positionOf(state.build)];
  if (build === null) return {};
  const limit = furthestOf(build, live);
  const isComparable = live !== null && isSameIncarnation(live, build);
  return isComparable ? withLimit(state, limit) : { build: { ...state.build, limit } };
}

/** Returns true if both feeds have come as near to their limit as they can. */
export function isAtLimit(state: ModelState): boolean {
  const { limit } = state.build;
  if (!hasReached(positionOf(state.build), limit)) return false;
  return hasReached(positionOf(state.live), limit) || findObstacle(state) !== null;
}

export const findReasonNotToCompare = (state: ModelState): string | null =>
  hasReached(positionOf(state.live), state.build.limit) ? null : findObstacle(state);

export const reportOf = (
  { build }: ModelState,
  differences: TableDifferences | null,
  notCompared: string | null,
): ReadModelReport => ({
  differingRows: differences?.differingRows ?? null,
  firstDifferences: differences?.firstDifferences ?? [],
  notCompared,
  skippedEntries: build.skippedEntries,
  firstSkipped: build.firstSkipped,
});

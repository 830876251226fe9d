/**
 * The rules of a read model's jobs, as functions of its state. Their purpose is that nothing but
 * `activate` or an erasure discards rows that a replay cannot make again.
 */
import type { DefaultsReply } from '@metad/contract';
import type { Continuation } from './continuation.js';
import {
  hasHistoryOfAllNamespaces,
  homeOf,
  positionOf,
  type FeedRow,
  type Job,
  type JobCause,
  type ModelState,
} from './model-state.js';
import { incarnationOf, isSameIncarnation } from './positions.js';

const LACKS_PARKED = 'the new tables lack the events that the job has parked';

/** Returns the cause for which the model needs a job that nobody has requested, or null. */
export function findJobCause(live: FeedRow): JobCause | null {
  if (live.checkpoint === null) return 'first-build';
  if (live.isErased) return 'erased';
  if (live.lost !== null) return 'lost';
  return live.hasOldDefaults === true ? 'defaults' : null;
}

/**
 * Returns true if an erasure has left no row in the live tables that a rebuild could lose. The rebuild then
 * needs no `activate`.
 */
export const isWhollyErased = ({ model, live }: ModelState): boolean =>
  live.isErased && !hasHistoryOfAllNamespaces(model);

/** Returns true if the live tables of a `history` model cannot follow the log, or will find that out. */
export function needsLineage(state: ModelState): boolean {
  const { model, live, build } = state;
  const [from, to] = [positionOf(live), positionOf(build)];
  if (model.needs !== 'history' || from === null || isWhollyErased(state)) return false;
  return live.lost !== null || (to !== null && !isSameIncarnation(from, to));
}

/** Returns why an operator cannot resume the model, or null. Without a plan, it checks only the state. */
export function findReasonNotToResume(state: ModelState, plan?: Continuation): string | null {
  const { model, live } = state;
  if (model.needs !== 'history') return 'it needs only the records, which a rebuild reads in full';
  if (live.checkpoint === null) return 'it has no tables yet';
  if (isWhollyErased(state) || plan?.isErasedInGap === true)
    return 'its namespace was erased, and its tables would keep the erased rows. Use activate or rebuild';
  return live.lost === null ? 'its tables follow the log' : null;
}

/** Returns true if a snapshot would now give the records other defaults than the live tables have. */
export function haveDefaultsChanged({ model, live }: ModelState, now: DefaultsReply): boolean {
  const position = positionOf(live);
  if (position === null || incarnationOf(position) !== now.incarnation) return false;
  // The node that has answered lags behind the one that sent the snapshot.
  if (now.generation < (live.defaults?.generation ?? 0)) return false;
  const built = live.defaults?.hashes ?? model.rebuiltFor ?? {};
  return Object.entries(now.hashes).some(([kind, hash]) => hash !== (built[kind] ?? ''));
}

/** Returns the job's decision to wait, if it concerns the present scratch tables. */
export function findWaiting(state: ModelState): Job['waiting'] {
  const waiting = state.model.job?.waiting ?? null;
  if (waiting?.generation !== state.build.generation) return null;
  const isOver = waiting.isForParked === true && !mustWaitForParked(state, true);
  return isOver && !waiting.isActivated ? null : waiting;
}

/** Tables that lack parked events must not replace others, unless those cannot serve or follow the log. */
function mustWaitForParked({ live, build }: ModelState, hasOlderTables: boolean): boolean {
  const [from, to] = [positionOf(live), positionOf(build)];
  if (build.parked === undefined) return false;
  if (from === null) return hasOlderTables;
  return live.lost === null && isSameIncarnation(from, to ?? from);
}

/** Returns what the model waits for, or null. */
export function describeWaiting(state: ModelState, plan?: Continuation): string | null {
  const { model, live } = state;
  const waiting = findWaiting(state);
  const canResume = findReasonNotToResume(state, plan) === null;
  const resume = 'resume to keep the rows and continue after a gap';
  if (waiting !== null && !waiting.isActivated && !isWhollyErased(state)) {
    const choices = canResume
      ? `${resume}, or cancel to discard the new tables`
      : 'or cancel to discard them';
    const hasParkedSince = waiting.isForParked !== true && state.build.parked !== undefined;
    const reason = hasParkedSince ? `${waiting.reason}, and ${LACKS_PARKED}` : waiting.reason;
    return `${reason}. Use activate to apply the new tables, ${choices}`;
  }
  const isHalted =
    model.job === null && model.halt !== null && model.halt.cause === findJobCause(live);
  if (!isHalted) return null;
  return `${model.halt.reason}. Use rebuild to try again${canResume ? `, or ${resume}` : ''}`;
}

export const describeTrim = (horizon: string): string => `the log is trimmed up to ${horizon}`;

/** Returns why no replay gives the live tables, even of a log that is not trimmed, or null. */
export function findIrreproducible(live: FeedRow, plan?: Continuation): string | null {
  if (live.gap !== undefined)
    return `the live tables were resumed after a gap that ended at ${live.gap.until}, so a replay gives other rows`;
  return live.hasOmittedEvents === true || plan?.hasOmittedEvents === true
    ? 'a change of the layout has omitted the events of erased records, so a replay lacks what the live tables have kept of them'
    : null;
}

/** Returns why a model without `onBase` cannot use its scratch tables, or null if it can. */
export function findMissingBase(state: ModelState): string | null {
  const { build } = state;
  // After an erasure, incomplete tables are better than those with the erased rows.
  if (build.horizon === null || (isWhollyErased(state) && !build.hasBaseRecords)) return null;
  return `${describeTrim(build.horizon)}, and the model needs the method onBase to begin there`;
}

/** Returns why the live tables cannot reach the position of the scratch tables, or null if they can. */
export function findObstacle({ live, build }: ModelState): string | null {
  const [from, to] = [positionOf(live), positionOf(build)];
  if (from === null) return 'the model had no tables';
  if (to !== null && !isSameIncarnation(from, to)) return 'the cluster was restored';
  if (live.lost !== null) return `the live tables cannot follow the log (${live.lost})`;
  return live.failure === null ? null : 'the model is failing';
}

/** Returns true if the replay of a `history` model has read an erasure, whose target's events it has not received. */
export const lacksErasedEvents = ({ model, build }: ModelState): boolean =>
  model.needs === 'history' && build.lastErasure !== undefined;

/** Returns true if `older` is a version of the same model that may have tables. Null stands for an unreadable version. */
export function hasTablesToServe(older: ModelState | null, { model }: ModelState): boolean {
  if (older === null) return true;
  const isRelated =
    older.model.namespace === model.namespace || homeOf(older.model) === homeOf(model);
  return isRelated && older.live.checkpoint !== null;
}

/** Returns true if `older` may have events that the scratch tables lack. Null stands for an unreadable version. */
export function hasMoreHistory(older: ModelState | null, state: ModelState): boolean {
  const { build } = state;
  if (older === null) return build.horizon !== null;
  const { horizon, gap, hasOmittedEvents } = older.live;
  if (older.model.needs !== 'history' || !hasTablesToServe(older, state)) return false;
  if (gap?.hasLostEvents === true || hasOmittedEvents === true) return true;
  return build.horizon !== null && (horizon === null || horizon < build.horizon);
}

export interface RebuildFacts {
  /** The schema of an older version that has more history, or null. */
  readonly richerVersion: string | null;
  /** True if this is a first build, and an older version has tables. */
  readonly hasOlderTables: boolean;
  /** True if the scratch tables are empty, and the live ones are not. */
  readonly wouldEmpty: boolean;
  /** True if the scratch tables lack erased events, and differ from the live ones. */
  readonly differsAfterErasure: boolean;
  /** How the live tables would continue, if they cannot follow the log. */
  readonly plan?: Continuation | undefined;
}

/** Returns the job's decision to wait, or null if its scratch tables may be applied. */
export function decideToWait(state: ModelState, facts: RebuildFacts): Job['waiting'] {
  if (isWhollyErased(state) || findWaiting(state)?.isActivated === true) return null;
  const decision = { generation: state.build.generation, isActivated: false };
  const loss = findLoss(state, facts);
  if (!mustWaitForParked(state, facts.hasOlderTables))
    return loss === null ? null : { ...decision, reason: loss };
  const reason =
    loss === null
      ? `${LACKS_PARKED}, and are applied by themselves once those are handled`
      : `${loss}, and ${LACKS_PARKED}`;
  return { ...decision, reason, isForParked: true };
}

/** Returns what the live tables would lose for good, or null. */
function findLoss(state: ModelState, facts: RebuildFacts): string | null {
  const { model, live } = state;
  const lostHistory = model.needs === 'history' ? findLostHistory(state, facts) : null;
  if (lostHistory !== null) return lostHistory;
  const isUnrequested = model.job?.cause !== 'request';
  // The erased namespace may have been the only one with rows.
  return isUnrequested && facts.wouldEmpty && !live.isErased ? 'the new tables are empty' : null;
}

function findLostHistory({ live, build }: ModelState, facts: RebuildFacts): string | null {
  const [from, to] = [positionOf(live), positionOf(build)];
  if (build.horizon !== null) {
    const richer = from === null ? facts.richerVersion : 'the live tables';
    if (richer === null) return null;
    return `${describeTrim(build.horizon)}, so the new tables lack earlier events that may be in ${richer}`;
  }
  if (facts.richerVersion !== null)
    return `the log lacks events that may be in ${facts.richerVersion}`;
  const irreproducible = findIrreproducible(live, facts.plan);
  if (irreproducible !== null) return irreproducible;
  if (facts.differsAfterErasure)
    return 'the new tables lack the events of erased records, and differ from the live tables, which may have kept what those events contributed';
  if (from === null || to === null || isSameIncarnation(from, to)) return null;
  const hasMetAll = Object.values(live.lastEvents).every((key) => build.sought[key] === true);
  return hasMetAll ? null : 'the restored cluster lacks events that the live tables contain';
}

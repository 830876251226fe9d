/**
 * The rules of a read model's jobs, as functions of its state. Their purpose is that nothing but
 * `activate` or an erasure discards rows that a replay cannot make again.
 */
import {
  positionOf,
  type FeedRow,
  type Job,
  type JobCause,
  type ModelState,
} from './model-state.js';
import { isSameIncarnation } from './positions.js';

/** Returns the cause for which the model needs a job that nobody has requested, or null. */
export function findJobCause(live: FeedRow): JobCause | null {
  if (live.checkpoint === null) return 'first-build';
  if (live.isErased) return 'erased';
  return live.lost === null ? null : 'lost';
}

/** Returns the job's decision to wait, if it concerns the present scratch tables. */
export function findWaiting({ model, build }: ModelState): Job['waiting'] {
  const waiting = model.job?.waiting ?? null;
  return waiting?.generation === build.generation ? waiting : null;
}

/** Returns what the model waits for, or null. */
export function describeWaiting(state: ModelState): string | null {
  const { model, live } = state;
  const waiting = findWaiting(state);
  if (waiting !== null && !waiting.isActivated && !live.isErased) {
    return `${waiting.reason}. Use activate to apply the new tables, or cancel to discard them`;
  }
  const isHalted =
    model.job === null && model.halt !== null && model.halt.cause === findJobCause(live);
  return isHalted ? `${model.halt.reason}. Use rebuild to try again` : null;
}

export const describeTrim = (horizon: string): string => `the log is trimmed up to ${horizon}`;

/** Returns why a model without `onBase` cannot use its scratch tables, or null if it can. */
export function findMissingBase({ live, build }: ModelState): string | null {
  // After an erasure, incomplete tables are better than those with the erased rows.
  if (build.horizon === null || (live.isErased && !build.hasBaseRecords)) return null;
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

/** Returns true if `older` may have events that the scratch tables lack. Null stands for an unreadable version. */
export function hasMoreHistory(older: ModelState | null, { model, build }: ModelState): boolean {
  if (build.horizon === null) return false;
  if (older === null) return true;
  const { needs, namespace } = older.model;
  const { checkpoint, horizon } = older.live;
  if (needs !== 'history' || namespace !== model.namespace || checkpoint === null) return false;
  return horizon === null || horizon < build.horizon;
}

export interface RebuildFacts {
  /** The schema of an older version that has more history, or null. */
  readonly richerVersion: string | null;
  /** True if the scratch tables are empty, and the live ones are not. */
  readonly wouldEmpty: boolean;
}

/** Returns why the scratch tables must not be applied unasked, or null if they may. */
export function findReasonToWait(state: ModelState, facts: RebuildFacts): string | null {
  const { model, live } = state;
  if (live.isErased || findWaiting(state)?.isActivated === true) return null;
  const lostHistory = model.needs === 'history' ? findLostHistory(state, facts) : null;
  if (lostHistory !== null) return lostHistory;
  const isUnrequested = model.job?.cause !== 'request';
  return isUnrequested && facts.wouldEmpty ? 'the new tables are empty' : null;
}

function findLostHistory({ live, build }: ModelState, facts: RebuildFacts): string | null {
  const [from, to] = [positionOf(live), positionOf(build)];
  if (build.horizon !== null) {
    const richer = from === null ? facts.richerVersion : 'the live tables';
    if (richer === null) return null;
    return `${describeTrim(build.horizon)}, so the new tables lack earlier events that may be in ${richer}`;
  }
  if (from === null || to === null || isSameIncarnation(from, to)) return null;
  const hasMetAll = Object.values(live.lastEvents).every((key) => build.sought[key] === true);
  return hasMetAll ? null : 'the restored cluster lacks events that the live tables contain';
}

/**
 * In a spread namespace, a unique value can reach its new record before the former one has given it up,
 * because the two are in different partitions. The rows of a `records` model then conflict although the
 * records are valid, and a new snapshot has no such conflict. A real duplicate is in every snapshot, so
 * each failure gets only one.
 */
import type { EntityManager } from 'typeorm';
import { parseLogPosition } from '@metad/contract';
import {
  createFeedRow,
  type FeedFailure,
  type FeedRow,
  type Job,
  type ModelState,
} from './model-state.js';
import type { ModelStore } from './model-store.js';
import { failuresOf, isParked } from './parking/parked-namespaces.js';

type ConflictStep =
  | { readonly type: 'retry-conflict'; readonly key: string }
  | { readonly type: 'end-early'; readonly result: { readonly error: string } };

interface JobStarter {
  start(
    state: ModelState,
    manager: EntityManager,
    request: Pick<Job, 'type' | 'cause'>,
  ): Promise<Pick<ModelState, 'model' | 'build'>>;
}

/** A real duplicate has a new key whenever its record changes, so a job could otherwise begin again forever. */
const restartsMax = 10;

/** The event that resolves a parked conflict may be parked behind it, so such a conflict counts too. */
const conflictsOf = (row: FeedRow): FeedFailure[] =>
  failuresOf(row).filter(({ isConflict }) => isConflict === true);

/** Returns the step that a conflict between two rows calls for, or null. */
export function findConflictStep({ model, live, build }: ModelState): ConflictStep | null {
  const { job, conflictKey, parkedConflictKeys = [] } = model;
  const conflicts = conflictsOf(job === null ? live : build);
  if (model.needs !== 'records' || conflicts.length === 0) return null;
  const known = job === null ? [conflictKey, ...parkedConflictKeys] : (job.conflictKeys ?? []);
  const key = conflicts.find((one) => !known.includes(one.key))?.key;
  if (key !== undefined && (job === null || known.length < restartsMax))
    return { type: 'retry-conflict', key };
  if (job?.cause !== 'conflict') return null;
  // The job goes on if it has resolved the conflict of another namespace.
  const isResolved = ({ namespace }: FeedFailure): boolean => !isParked(build, namespace);
  if (build.failure === null && conflictsOf(live).some(isResolved)) return null;
  // Nobody waits for this job, and the operator needs to skip only the failure of the live tables.
  const error = `a new snapshot has the conflict too: ${conflicts[0]?.message}`;
  return { type: 'end-early', result: { error } };
}

/** Starts a rebuild, or makes the running job begin again. In a gathered namespace, it only notes the key. */
export async function retryConflict(
  key: string,
  jobs: JobStarter,
  dependencies: { readonly store: ModelStore; readLogEnd(): Promise<string> },
): Promise<ModelState> {
  const isSpread = parseLogPosition(await dependencies.readLogEnd()).indexes.size > 1;
  return dependencies.store.update(['model', 'build'], (now, manager) => {
    const step = findConflictStep(now);
    if (step?.type !== 'retry-conflict' || step.key !== key) return {};
    const { job } = now.model;
    if (job === null) {
      const parkedConflictKeys = conflictsOf(now.live).map((one) => one.key);
      const model = { ...now.model, conflictKey: key, parkedConflictKeys };
      const request = { type: 'rebuild', cause: 'conflict' } as const;
      return isSpread ? jobs.start({ ...now, model }, manager, request) : { model };
    }
    const conflictKeys = [...(job.conflictKeys ?? []), key];
    const model = { ...now.model, job: { ...job, conflictKeys } };
    // A feed without a checkpoint empties its tables and reads a snapshot.
    return isSpread ? { model, build: createFeedRow() } : { model };
  });
}

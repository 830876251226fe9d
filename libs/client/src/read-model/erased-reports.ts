/**
 * Removes what the reports in a model's state say about erased records. Only the model's code knows
 * which rows belong to a record, so an erasure removes the details of all stored reports. The counts stay.
 */
import type { ErasureMessage } from '../watch/watch-types.js';
import type { JobOutcome, ModelRow, ModelState } from './model-state.js';
import type { ReadModelError, ReadModelReport } from './read-model-handle.js';
import { receivedBy } from './received.js';

/** An error names at most this many records of its command. */
export const namedRecordsMax = 10;

/** Precedes a message of PostgreSQL in a job's error. That message can quote a row. */
export const JOB_FAILED_ERROR = 'the job has failed';

/** Returns true if the error of a skipped command may name the erased record or namespace. */
export function mayConcern(error: ReadModelError, erasure: ErasureMessage): boolean {
  const { record, records = [], namespace = erasure.namespace } = error;
  if (namespace !== erasure.namespace) return false;
  if (erasure.kind === null || records.length === namedRecordsMax) return true;
  return [record, ...records].some((one) => one?.kind === erasure.kind && one.id === erasure.id);
}

/**
 * Returns true if the live tables have received an erasure since the reports were last cleared. The feed
 * cannot clear them itself, because it holds the row `live` and must not lock the row `model` after it.
 */
export const mustClearReports = ({ model, live }: ModelState): boolean =>
  live.lastErasure !== undefined && live.lastErasure !== model.clearedErasure;

/** Returns the model's row after the erasures that the live tables have received. */
export const clearReportsIfErased = (state: ModelState): ModelRow =>
  mustClearReports(state) ? clearReports(state) : state.model;

/**
 * Returns the model's row and the report of a rebuild that is being applied. The rows that the rebuild
 * deletes may be those of erased records: the live tables may not have reached an erasure, or may have
 * handled it with an earlier `onErased`. The keys of the other rows are in the new tables anyway.
 */
export function clearReportsAfterRebuild(
  state: ModelState,
  report: ReadModelReport,
): { readonly model: ModelRow; readonly report: ReadModelReport } {
  const mayDeleteErasedRows =
    state.live.isErased || report.notCompared !== null || receivedBy(state.build).hasErasures;
  if (!mayDeleteErasedRows) return { model: clearReportsIfErased(state), report };
  const firstDifferences = report.firstDifferences.filter(({ type }) => type !== 'extra');
  return { model: clearReports(state), report: { ...report, firstDifferences } };
}

function clearReports({ model, live: { lastErasure } }: ModelState): ModelRow {
  const outcomes = model.outcomes.map(withoutDetails);
  return { ...model, outcomes, ...(lastErasure !== undefined && { clearedErasure: lastErasure }) };
}

function withoutDetails(outcome: JobOutcome): JobOutcome {
  if ('report' in outcome)
    return { ...outcome, report: { ...outcome.report, firstDifferences: [], firstSkipped: [] } };
  return outcome.error.startsWith(JOB_FAILED_ERROR)
    ? { ...outcome, error: JOB_FAILED_ERROR }
    : outcome;
}

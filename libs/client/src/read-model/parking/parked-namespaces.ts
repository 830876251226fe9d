/**
 * With the option `isolate`, the events of a namespace whose handler fails wait in a table, while the
 * other namespaces go on. A parked event counts as received, so trims, restores and `resume` need not know
 * about it. A second watch from a stored position would instead lose the events at the next trim.
 *
 * The row of a feed lists its parked namespaces. This file has the functions for that list.
 */
import type { BackoffOptions } from '@metad/foundation';
import { retryBackoffMs } from '../../call/backoff.js';
import { systemRandom } from '../../client-core.js';
import type { FeedFailure, FeedRow, ModelState, ParkedNamespace } from '../model-state.js';
import type { ReadModelError, ReadModelParkedNamespace } from '../read-model-handle.js';

/** Retries that fail slowly hold the feed's row for at most one part in this many of the time. */
const slowRetryFactor = 20;

/**
 * Precedes the stored checkpoint while the row has parked namespaces. Code that knows nothing of parked
 * events cannot parse such a checkpoint, so it does not take the tables for complete.
 */
const CHECKPOINT_PREFIX = 'parked:';

export const toStoredRow = (row: Partial<FeedRow>): object =>
  row.parked === undefined ? row : { ...row, checkpoint: CHECKPOINT_PREFIX + row.checkpoint };

export const fromStoredRow = (row: Partial<FeedRow>): object =>
  row.checkpoint?.startsWith(CHECKPOINT_PREFIX) === true
    ? { ...row, checkpoint: row.checkpoint.slice(CHECKPOINT_PREFIX.length) }
    : row;

export const findParked = ({ parked }: FeedRow, namespace: string): ParkedNamespace | undefined =>
  parked?.find((one) => one.namespace === namespace);

/** Returns true if `namespace` is parked or, without that argument, if any namespace is. */
export const isParked = (row: FeedRow, namespace?: string): boolean =>
  (namespace === undefined ? row.parked : findParked(row, namespace)) !== undefined;

/** Returns the row with a namespace's new state. A namespace without events is released. */
export function withParked(row: FeedRow, changed: ParkedNamespace): FeedRow {
  const others = (row.parked ?? []).filter(({ namespace }) => namespace !== changed.namespace);
  const parked = changed.events > 0 ? [...others, changed] : others;
  return { ...row, parked: parked.length > 0 ? parked : undefined };
}

/** Returns the state of a namespace after a further failure, with the time of its next retry. */
export function afterFailure(
  row: FeedRow,
  namespace: string,
  { failure, slowMs }: Pick<ParkedNamespace, 'failure' | 'slowMs'>,
  backoff: BackoffOptions,
): ParkedNamespace {
  const before = findParked(row, namespace);
  const failures = (before?.failures ?? 0) + 1;
  const others = (row.parked ?? []).filter((one) => one !== before);
  const allSlowMs = others.reduce((sum, one) => sum + one.slowMs, slowMs);
  const pauseMs = slowMs === 0 ? 0 : slowRetryFactor * allSlowMs;
  const { time } = before?.failure.key === failure.key ? before.failure : failure;
  return {
    namespace,
    events: before?.events ?? 0,
    failure: { ...failure, time },
    failures,
    slowMs,
    retryAt: Date.now() + Math.round(retryBackoffMs(backoff, failures, systemRandom, pauseMs)),
  };
}

/** Returns a failure without the fields that only the model's state needs. */
export function toReadModelError(failure: ReadModelError | FeedFailure): ReadModelError {
  const { message, time, record, position, records, namespace } = failure;
  return {
    message,
    time,
    record,
    position,
    ...(records && { records }),
    ...(namespace && { namespace }),
  };
}

/** Those that are catching up come last, because their failure is over. */
const sortByFailure = ({ parked = [] }: FeedRow): ParkedNamespace[] =>
  parked.toSorted(
    (a, b) =>
      Number(a.failures === 0) - Number(b.failures === 0) ||
      Date.parse(a.failure.time) - Date.parse(b.failure.time),
  );

/** Lists the namespaces that are parked in the live tables, and then those that only the job has parked. */
export function listParked({ live, build }: ModelState): ReadModelParkedNamespace[] {
  const describe = ({ namespace, events, failure }: ParkedNamespace): ReadModelParkedNamespace => ({
    namespace,
    events,
    lastError: toReadModelError(failure),
  });
  const ofJob = sortByFailure(build).filter(({ namespace }) => !isParked(live, namespace));
  return [
    ...sortByFailure(live).map(describe),
    ...ofJob.map((one) => ({ ...describe(one), isOnlyInJob: true as const })),
  ];
}

/** Returns the failures at which a feed or one of its namespaces stands still. */
export const failuresOf = (row: FeedRow): FeedFailure[] => [
  ...(row.failure === null ? [] : [row.failure]),
  ...sortByFailure(row).flatMap(({ failure, failures }) => (failures > 0 ? failure : [])),
];

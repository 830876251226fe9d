// Ordinary commands cannot reach every earlier state, so an undo sends `SetRecord` with the version
// or generation that it saw. `SetRecord` checks a record's invariants but not its transitions, and
// ownership is never undone. An undo of several commands is not atomic, but it can be repeated.
import type { MetadError } from '@metad/contract';
import type { TargetReader } from '../planner/conditions.js';
import { demandsOf, type RemainderReader } from '../planner/demands.js';
import {
  causeOf,
  isResolvedEarlier,
  planWrites,
  writesOf,
  type RejectedWrites,
  type StepLimit,
} from '../planner/write-planner.js';
import { findConditionConflicts } from './bypassed-conditions.js';
import {
  formatChangedRecord,
  type ChangedRecord,
  type Revert,
  type RevertWrite,
} from './changed-record.js';
import {
  conflictsOf,
  sendConcurrently,
  sharedConflict,
  type RevertRequest,
  type RevertSender,
} from './execute-plan.js';
import { formatStep, InterimSearch, type DetourReader } from './interim-search.js';
import { groupByBatch, type PastBatch } from './partial-batches.js';
import type { UndoConflict, UndoSelection } from './select-reverts.js';

export interface UndoPlan extends Omit<UndoSelection, 'writes'> {
  readonly rounds: readonly (readonly RevertRequest[])[];
  /** The records in `rounds`, in the order of writing. */
  readonly reverts: readonly Revert[];
  /** The number of those records that belong together, but that no transaction can revert. */
  readonly separateCount: number;
}

export interface UndoChecks {
  readonly readRemainder: RemainderReader;
  readonly dryRun: RevertSender;
  /** Reads the targets of the conditions. Without it, the plan bypasses every rule from which `SetRecord` is exempt. */
  readonly readTarget?: TargetReader | undefined;
  readonly readDetours: DetourReader;
  readonly stepLimit?: StepLimit;
  /** Returns the names of a record's children, except those that are being deleted. */
  readonly listChildren: (parent: RevertWrite) => Promise<readonly string[]>;
}

/**
 * Plans the requests of an undo, and tries them as dry runs. The records of a past batch or transaction
 * form a group, which one transaction reverts, and a conflict of one record excludes the whole group.
 * Excluded records release nothing, so the rest is planned again until no conflict is left. A rejected
 * interim state is no conflict, because the planner may find another.
 *
 * A group that exceeds the limits of a transaction is written one record at a time. A conflict that
 * appears during those writes does not exclude the other records.
 */
export async function planUndo(
  { writes, ...selection }: UndoSelection,
  batches: readonly PastBatch[],
  { readRemainder, dryRun, listChildren, readDetours, readTarget, stepLimit }: UndoChecks,
): Promise<UndoPlan> {
  const groups = groupByBatch(
    [...writes, ...selection.conflicts].map(({ record }) => record),
    batches,
  );
  const conflicts = new Map<ChangedRecord, UndoConflict>();
  const exclude = (found: readonly UndoConflict[]): void => {
    for (const conflict of found) conflicts.set(conflict.record, conflict);
    const causes = new Map(found.toReversed().map(({ record }) => [groups.get(record), record]));
    for (const [group = [], cause] of causes) {
      for (const record of group)
        if (!conflicts.has(record)) conflicts.set(record, sharedConflict(record, cause));
    }
  };
  exclude(selection.conflicts);
  const separate = new Set<RevertWrite>();
  const groupOf = (write: RevertWrite): unknown =>
    (separate.has(write) ? undefined : groups.get(write.record)) ?? write;
  const readOnce = memoize(readRemainder, ({ resource }) => resource);
  const tryOnce = memoize(dryRun, ({ steps }) =>
    steps.map(({ write, interim }) => formatStep(write, interim)).join('\n'),
  );
  const listOnce = memoize(listChildren, ({ record }) => formatChangedRecord(record));
  const readTargetOnce =
    readTarget && memoize(readTarget, ({ kind, namespace, id }) => `${kind} ${namespace}/${id}`);
  const interims = new InterimSearch(tryOnce, readDetours);
  for (;;) {
    const left = writes.filter(({ record }) => !conflicts.has(record));
    const blocked = [
      ...(await findParentsOfKeptChildren(left, listOnce)),
      ...(readTargetOnce ? await findConditionConflicts(left, readTargetOnce) : []),
    ];
    if (blocked.length > 0) {
      exclude(blocked);
      continue;
    }
    const { rounds, rejected } = await planWrites(left, readOnce, {
      groupOf,
      hints: interims,
      stepLimit,
    });
    if (await interims.review({ rounds, rejected })) continue;
    // The cluster's rejections come first: without those writes, the ones that the planner rejected may fit.
    const refused = await findRejections(rounds.flat(), tryOnce);
    const failures = refused.length > 0 ? refused : rejected;
    if (failures.length === 0) {
      return {
        ...selection,
        rounds,
        reverts: rounds
          .flat()
          .flatMap(writesOf)
          .map(({ record }) => record),
        conflicts: [...conflicts.values()],
        owners: selection.owners.filter((record) => !conflicts.has(record)),
        separateCount: left.filter((write) => separate.has(write)).length,
      };
    }
    const separable = failures
      .flatMap((failure) => (needsSeparateWrites(failure.error) ? failure.writes : []))
      .filter((write) => groupOf(write) !== write);
    for (const write of separable) separate.add(write);
    if (separable.length === 0) exclude(failures.flatMap(conflictsOf));
  }
}

/**
 * The deletion of a record with finalizers begins although it has children, so no dry run finds these
 * conflicts. That deletion could neither be cancelled nor finish while a child remains.
 */
async function findParentsOfKeptChildren(
  writes: readonly RevertWrite[],
  listChildren: UndoChecks['listChildren'],
): Promise<UndoConflict[]> {
  const deletions = writes.filter(({ after }) => after === null);
  const deleted = new Set(deletions.map(({ record }) => formatChangedRecord(record)));
  const conflicts: UndoConflict[] = [];
  for (const write of deletions) {
    if (write.kind.finalizers === undefined) continue;
    const kept = (await listChildren(write)).find((child) => !deleted.has(child));
    if (kept !== undefined)
      conflicts.push({ record: write.record, reason: `its child ${kept} would remain` });
  }
  return conflicts;
}

/** Returns the rejections that no earlier request resolves. `tryOnce` must remember its results. */
async function findRejections(
  requests: readonly RevertRequest[],
  tryOnce: RevertSender,
): Promise<RejectedWrites<RevertWrite>[]> {
  await sendConcurrently(requests, tryOnce);
  const rejections: RejectedWrites<RevertWrite>[] = [];
  /** What the rejected requests do not release. Tracking it rejects a whole chain in one pass. */
  const kept = new Set<string>();
  for (const request of requests) {
    const error = await tryOnce(request);
    if (error === null) continue;
    const awaited = new Map([...request.awaited].filter(([resource]) => !kept.has(resource)));
    if (isResolvedEarlier({ ...request, awaited }, error)) continue;
    const writes = writesOf(request);
    rejections.push({ writes, cause: causeOf(request, error), error });
    for (const { type, resource, amount } of writes.flatMap(demandsOf)) {
      if (amount < 0 && (type === 'unique' || type === 'uniqueInNamespace')) kept.add(resource);
    }
  }
  return rejections;
}

/** An invalid argument need not name its step, so only separate dry runs show which record has caused it. */
const needsSeparateWrites = ({ code }: MetadError): boolean =>
  code === 'TOO_LARGE' || code === 'INVALID_ARGUMENT';

function memoize<A, R>(
  compute: (argument: A) => Promise<R>,
  keyOf: (argument: A) => string,
): typeof compute {
  const results = new Map<string, Promise<R>>();
  return (argument) => {
    const key = keyOf(argument);
    const result = results.get(key) ?? compute(argument);
    results.set(key, result);
    return result;
  };
}

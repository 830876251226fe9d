import type { CommandPrecondition, RecordBody } from '@metad/contract';
import type { UncertainDefault } from '@metad/kinds/rules';
import type { Write } from '../planner/demands.js';
import type { PlannedRequest } from '../planner/write-planner.js';

/** Maximum number of records in one undo. */
export const recordsMax = 100_000;

/** A record that has changed since a given time, as returned by the `ChangedSince` query. */
export interface ChangedRecord {
  readonly kind: string;
  readonly namespace: string;
  readonly id: string;
  /**
   * State of the record before the first of the changes being undone, or null if the record did not
   * exist then.
   */
  readonly before: RecordBody | null;
  /**
   * True if the record's earlier state is unknown, because its stored change history does not reach
   * back that far.
   */
  readonly isUnknown?: true;
  /** The fields of `before` whose default at that time is not known. */
  readonly uncertainDefaults?: readonly UncertainDefault[];
  readonly now: RecordBody | null;
  readonly last: ChangeSummary;
  /**
   * A later change to the record by someone other than the actor whose changes are being undone.
   */
  readonly other?: ChangeSummary;
}

/** A changed record whose two states hold only the data that an undo compares and writes. */
export interface Revert extends ChangedRecord {
  /** The precondition that the record has not changed again. */
  readonly expect: CommandPrecondition;
  /** The cleanups that follow, if the revert only begins a deletion. */
  readonly finalizers?: readonly string[];
  /** The dropped fields of the earlier state, if the revert cannot tell whether others replaced them. */
  readonly droppedFields?: readonly string[];
}

export interface RevertWrite extends Write {
  readonly record: Revert;
  /** Names the rule of the kind that forbids this change of an existing record, if there is one. */
  readonly brokenRule?: string | undefined;
}

export const formatChangedRecord = ({
  kind,
  namespace,
  id,
}: Pick<ChangedRecord, 'kind' | 'namespace' | 'id'>): string => `${kind} ${namespace}/${id}`;

/** Returns true if the earlier record has been removed, even if its id is in use again. */
export const wasDeleted = ({ before, now }: ChangedRecord): boolean =>
  before !== null && before.createdAt !== now?.createdAt;

/** Builds the body of the operation `record.set`, without a command id. */
export function buildRevertRequest({ steps }: PlannedRequest<RevertWrite>): object {
  const settings = steps.map(({ write: { kind, id, after, record }, interim, replaces }) => ({
    data: { kind: kind.kind, id, data: interim ?? after },
    ...(replaces === undefined && { expect: record.expect }),
  }));
  const namespace = steps[0]?.write.namespace;
  if (settings.length === 1) return { namespace, ...settings[0] };
  return {
    namespace,
    data: { commands: settings.map((one) => ({ command: 'SetRecord', ...one })) },
  };
}

interface ChangeSummary {
  readonly type: string;
  readonly at: string;
  /** Actor of the change. Absent if the cluster made the change itself. */
  readonly actor?: string;
}

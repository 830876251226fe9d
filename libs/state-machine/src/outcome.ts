import type { LogIndex, LogTime, PartitionId } from '@metad/foundation';
import { formatLogPosition, formatMultiPartitionPosition, MetadError } from '@metad/contract';
import type { CommandReply, EventBody, RecordBody } from '@metad/contract';
import { formatIsoTime } from '@metad/eventsourcing';
import type { RecordChange, Rejection, StoredRecord } from '@metad/eventsourcing';
import type { ReferenceEffects } from './references/reference-effects.js';
import type { ClaimChange } from './unique-values/claims.js';

/** The result of applying a command, which is the same on every replica. */
export type CommandOutcome = AcceptedCommandOutcome | RejectedCommandOutcome;

export interface AcceptedCommandOutcome {
  readonly accepted: true;
  /** False if the command was accepted but changed nothing (`noop`). */
  readonly changed: boolean;
  /**
   * Version number of the last record that the command targeted, or 0 if there is no such record. A
   * removal also gets a version number, which is used here if the command removed the record.
   */
  readonly version: number;
  readonly fence: number | null;
  readonly index: LogIndex;
  readonly time: LogTime;
  readonly events: readonly EventBody[];
  /** The record after the command. Null if it was removed or the command targets many records. */
  readonly record: StoredRecord | null;
  /**
   * True if this is a shortened result for a retried command. The original events and record are
   * missing, because they are stored only for recent commands.
   */
  readonly brief?: true;
  /** The record of each `get` step of a transaction. Reads are not remembered for retries. */
  readonly reads?: readonly (StoredRecord | null)[];
  /** Present if this is the outcome of one part of a transaction. */
  readonly positions?: StepPositions;
}

/** For each element of a part's outcome, the position of its step in the whole transaction. */
interface StepPositions {
  readonly events: readonly number[];
  readonly reads: readonly number[];
  /** -1 if the part has only `check` and `get` steps. */
  readonly record: number;
}

export interface RejectedCommandOutcome {
  readonly accepted: false;
  readonly index: LogIndex;
  readonly time: LogTime;
  readonly rejection: Rejection;
  /**
   * The targeted record at the time of the rejection. Null if the record did not exist, and
   * undefined if the rejection does not concern one particular record.
   */
  readonly record: StoredRecord | null | undefined;
  /**
   * True if this is a shortened rejection for a retried command. The original error message,
   * details and record are missing, because they are stored only for recent commands.
   */
  readonly brief?: true;
}

/**
 * Result of applying a command's log entry. If `duplicate` is true, the command was a retry and
 * `outcome` is the result of its first execution.
 */
export interface ApplyResult {
  /** Distinguishes this result from the others in `CommandResult`. */
  readonly status?: undefined;
  readonly duplicate: boolean;
  readonly outcome: CommandOutcome;
  /** The reply's position, if the result comes from the coordinator of a transaction. */
  readonly indexes?: readonly PartitionIndex[];
}

export type PartitionIndex = readonly [partition: PartitionId, index: LogIndex];

/** The result and the record changes that a command would produce if it were applied now. */
export interface DryRunResult extends ApplyResult {
  readonly changes: readonly RecordChange[];
  /**
   * Number of bytes by which the command would grow its namespace's records. Negative if the
   * records would shrink. Changes of managed fields do not count.
   */
  readonly grownBytes: number;
  /** The claims that the changes would gain and lose. The dry run has not checked them. */
  readonly claims: readonly ClaimChange[];
  /** What the changes would do to references, if anything. The dry run has not probed them. */
  readonly references?: ReferenceEffects;
  /** In a gathered namespace, the net number of claims that the command would add. `claims` is empty. */
  readonly addedClaims?: number;
}

/**
 * Identifies the log that a log index belongs to. A command's reply combines these values with the
 * index to report the command's log position. `incarnation` is an id that changes whenever the
 * cluster is restored from a backup or forcibly recovered.
 */
export interface PartitionAndIncarnation {
  readonly incarnation: string;
  readonly partition: PartitionId;
}

/** Returns the `position` field of a command's reply or rejection. */
export const replyPosition = (
  { outcome, indexes }: ApplyResult,
  { incarnation, partition }: PartitionAndIncarnation,
): string =>
  indexes === undefined
    ? formatLogPosition(incarnation, partition, outcome.index)
    : formatMultiPartitionPosition(incarnation, indexes);

/** Returns the `outcome` field of the reply to an accepted command. */
export const replyOutcomeName = (
  { changed }: AcceptedCommandOutcome,
  duplicate: boolean,
): CommandReply['outcome'] => (duplicate ? 'duplicate' : changed ? 'applied' : 'noop');

/**
 * Converts a rejected command's result to a `MetadError`. The details include the id of the
 * violated rule and, if known, the targeted record.
 */
export function rejectionToError(
  refused: RejectedCommandOutcome,
  scope: PartitionAndIncarnation,
  position: string = formatLogPosition(scope.incarnation, scope.partition, refused.index),
): MetadError {
  const { code, rule, message, details } = refused.rejection;
  return new MetadError(code, message, {
    ...details,
    rule,
    ...conflictDetails(refused),
    position,
  });
}

/**
 * Returns the error details that describe the conflicting record. If the record is unknown, the
 * fields are omitted, because null would claim that the record does not exist.
 */
function conflictDetails({ record, brief }: RejectedCommandOutcome): object {
  if (brief === true) return { brief };
  if (record === undefined) return {};
  const version = record?.version ?? 0;
  return { version, record: record === null ? null : toApiRecordBody(record) };
}

/** Converts a stored record to its API form: metadata, plus the kind's own fields in `data`. */
export function toApiRecordBody(record: StoredRecord): RecordBody {
  const { kind, namespace, key, version, createdAt, updatedAt, ownership, lease } = record;
  const body = {
    kind,
    namespace,
    id: key,
    version,
    createdAt: formatIsoTime(createdAt),
    updatedAt: formatIsoTime(updatedAt),
    data: record.value,
  };
  if (ownership === null && lease === null) return body;
  return {
    ...body,
    ...(ownership !== null && { owner: ownership.owner, fence: ownership.fence }),
    ...(ownership?.lease && { ownedUntil: formatIsoTime(ownership.lease.endsAt) }),
    ...(lease !== null && { expiresAt: formatIsoTime(lease.endsAt) }),
  };
}

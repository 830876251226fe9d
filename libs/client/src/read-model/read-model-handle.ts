import type { Repository } from 'typeorm';
import type { ReadModelGap } from '@metad/contract';
import type { EntityType, RowDifference } from './tables/index.js';

/** The asynchronous methods of a TypeORM repository that only read. */
export const READING_METHODS = [
  ...(['find', 'findBy', 'findAndCount', 'findAndCountBy'] as const),
  ...(['findOne', 'findOneBy', 'findOneOrFail', 'findOneByOrFail'] as const),
  ...(['count', 'countBy', 'exists', 'existsBy', 'sum', 'average', 'minimum', 'maximum'] as const),
] as const;

export type ReadModelRepository<Row extends object> = Pick<
  Repository<Row>,
  Extract<(typeof READING_METHODS)[number] | 'createQueryBuilder', keyof Repository<Row>>
>;

export interface ReadModelError {
  readonly message: string;
  /** The time of the first failure, in ISO 8601 format. */
  readonly time: string;
  /** The record for which a handler fails, or null if the failure is not a handler's. */
  readonly record: { readonly kind: string; readonly id: string } | null;
  /** The namespace of `record`, if the model has `over`. The erasure of a namespace has the kind `_namespace`. */
  readonly namespace?: string;
  readonly position: string | null;
  /** The first ten records of the failing command, if it has several. `skip` passes the whole command. */
  readonly records?: readonly { readonly kind: string; readonly id: string }[];
}

/** A namespace whose events wait, because a handler of a model with `isolate` has failed for one of them. */
export interface ReadModelParkedNamespace {
  readonly namespace: string;
  /** The number of events that wait. */
  readonly events: number;
  /** The latest failure. `skip` accepts it, even if the failure is a call that hangs. */
  readonly lastError: ReadModelError;
  /** Set if the live tables have all events of the namespace, and only the running job lacks some. */
  readonly isOnlyInJob?: true;
}

export interface ReadModelProgress {
  readonly job: 'rebuild' | 'verify';
  /** The number of records and events that the job has handled. */
  readonly handled: number;
  /** The number of log entries that the job has yet to read. Null while it reads a snapshot. */
  readonly lag: number | null;
  /** The number of records and log entries that the job has read. Its progress is `done / total`. */
  readonly done: number;
  /**
   * The number that the job must read in all, or null while that is unknown. It grows with the log. It is
   * unknown while the job reads the base of a trimmed log, or a snapshot whose size was asked of a node
   * that lacks one of the partitions.
   */
  readonly total: number | null;
}

export interface ReadModelStatus {
  /** A model is `building` until it has tables, and `rebuilding` during a later job. */
  readonly state: 'building' | 'following' | 'rebuilding' | 'failing' | 'waiting';
  /** The position up to which the live tables contain the log, or null before the first build. */
  readonly position: string | null;
  /**
   * The number of log entries after `position`, in all namespaces. Null if there is no position, the
   * cluster does not answer, or it has been restored.
   */
  readonly lag: number | null;
  /** The running job, or null. */
  readonly progress: ReadModelProgress | null;
  readonly lastError: ReadModelError | null;
  /** The parked namespaces, if there are any. The state is then `failing`. */
  readonly parked?: readonly ReadModelParkedNamespace[];
  /**
   * Only with `parked`: the state of the model for all other namespaces. If that is `failing` too,
   * `lastError` is the error that stops them. Otherwise it is the oldest error of a parked namespace.
   */
  readonly stateOfOthers?: ReadModelStatus['state'];
  /**
   * The first ten tables outside the model's schema that were changed with the live tables since their
   * last rebuild, if there are any. Such a write takes effect once, but fails every job unless a trigger
   * has made it.
   */
  readonly outsideTables?: readonly string[];
  /** What the model waits for, and what an operator can do about it, or null. */
  readonly waitingReason: string | null;
  /** With `over`, the partitions whose events this instance cannot get now. Absent if there are none. */
  readonly unavailablePartitions?: readonly number[];
  /** The time of the horizon if the live tables were built from a trimmed log, or null. */
  readonly historySince: string | null;
  /** The period that covers all gaps that `resume` has passed since the tables were built, or null. */
  readonly gap: ReadModelGap | null;
  /** What `resume` would pass now, or null if the model cannot resume. */
  readonly gapIfResumed: ReadModelGap | null;
}

export interface ReadModelReport {
  /** The rows that differ or, in a rebuild, that were changed. Null if nothing was compared. */
  readonly differingRows: number | null;
  readonly firstDifferences: readonly RowDifference[];
  /** Why the live tables were not compared at the job's position, or null if they were. */
  readonly notCompared: string | null;
  /** The number of log entries in which the job has skipped a command. */
  readonly skippedEntries: number;
  /** Up to ten of those commands. A command of an erased record is not listed. */
  readonly firstSkipped: readonly ReadModelError[];
  /** Only in a report that release 0.10 has stored. A job that writes outside its schema now fails. */
  readonly outsideTables?: readonly string[];
}

export interface ReadModelWaitOptions {
  /** Ends the wait. A job that has been requested goes on. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Reads and controls one read model. Every method works alike on every instance of the application.
 *
 * A request rejects with RULE_VIOLATED if the model's state does not allow it, or if its job fails or is
 * cancelled. A call that waits for a job also rejects as soon as the application begins to shut down, and
 * `ready` does so 30 s later.
 */
export interface ReadModelHandle {
  /**
   * Reads the live tables. Its reads reject before the first build has ended, and while the tables have
   * another cluster's rows. Within a reconciler's call, they wait for the change that caused the call.
   * Such a read rejects at once with POSITION_NOT_REACHED if the tables lack the change and the model is
   * `failing` or `waiting`, unless only a job is, and otherwise with DEADLINE_EXCEEDED after 30 s. In an
   * isolated model, it waits only for the partitions that can have records of the call's namespace.
   *
   * The query builder runs each query in a read-only transaction, unless `setQueryRunner` has given it
   * another. Reads keep all settings of the session.
   */
  repository<Row extends object>(entity: EntityType<Row>): ReadModelRepository<Row>;
  /**
   * Resolves once the tables contain the log as of this process's start, or exist while the model is
   * `waiting` or `failing` as a whole. It does not wait for parked events. Tables with another cluster's
   * rows do not count.
   */
  ready(options?: ReadModelWaitOptions): Promise<void>;
  /** Returns true from the moment at which `ready` resolves. */
  isReady(): boolean;
  /**
   * Resolves when the tables contain the write whose reply had `position`, in all its partitions. It also
   * waits while `namespace` is parked or, without that option, while any is. Rejects with
   * INCARNATION_CHANGED if a restore lies in between, with INVALID_ARGUMENT if the position is malformed,
   * and with DEADLINE_EXCEEDED after `timeoutMs`, by default 30,000. It waits that long even if the model
   * is `failing`.
   */
  waitFor(
    position: string,
    options?: ReadModelWaitOptions & {
      readonly timeoutMs?: number | undefined;
      readonly namespace?: string | undefined;
    },
  ): Promise<void>;
  status(): Promise<ReadModelStatus>;
  /** Fills new tables, and applies their differences to the live ones. Rejects if the model must wait. */
  rebuild(options?: ReadModelWaitOptions): Promise<ReadModelReport>;
  /** Fills new tables, and only compares them with the live ones. */
  verify(options?: ReadModelWaitOptions): Promise<ReadModelReport>;
  /** Applies the result for which the model waits, although rows of the live tables may be lost. */
  activate(options?: ReadModelWaitOptions): Promise<ReadModelReport>;
  /** Ends the running job, or discards the result for which the model waits. */
  cancel(): Promise<void>;
  /**
   * Passes the command that a `lastError` of the status names. Rejects if the model no longer fails there.
   * The model still applies the other commands of the same log entry, and logs every record of the skipped
   * one.
   */
  skip(lastError: Pick<ReadModelError, 'record' | 'position' | 'namespace'>): Promise<void>;
  /**
   * Makes a `history` model that cannot follow the log keep its rows and continue, and ends any job. Read
   * `status().gapIfResumed` first. Resolves with the gap, or with null if nothing was missed. Rejects if
   * the gap has an erasure that the model cannot receive, unless `acceptMissedErasures` is true.
   *
   * It also works after `cancel`, and for a model without `onBase`.
   */
  resume(options?: {
    readonly acceptMissedErasures?: boolean | undefined;
  }): Promise<ReadModelGap | null>;
}

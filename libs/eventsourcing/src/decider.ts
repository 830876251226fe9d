import type { LogIndex, LogTime, Term } from '@metad/foundation';
import type { ChangeIntent, ErrorCode } from '@metad/contract';
import type { RecordOwnerLease, JsonRecordData } from './record.js';

/**
 * The time, log position and feature level that a decider (the function that turns a command into
 * events) may use in addition to the record and the command.
 */
export interface DecideContext {
  readonly now: LogTime;
  readonly index: LogIndex;
  readonly term: Term;
  /**
   * The cluster's feature level when this log entry was committed. A decider enables new behaviour
   * only from a given feature level, so that replaying an old entry gives the original result.
   */
  readonly level: number;
}

/**
 * The current state of the record that a command targets. The command logic reads this state to
 * accept or reject the command.
 */
export interface RecordState<V extends JsonRecordData = JsonRecordData> {
  /** The record's value, or null if the record does not exist. */
  readonly value: V | null;
  /** The record's version, or 0 if the record does not exist. */
  readonly version: number;
  /**
   * The record's current owner and lease. Null if the record has no owner or if the owner's lease
   * has expired, even if no log entry has recorded the expiry yet.
   */
  readonly ownership: RecordOwnerLease | null;
  /** Number of records of other kinds that have this record as their parent. */
  readonly dependents: number;
  /** False if the record requires a parent record that does not exist. */
  readonly hasParent: boolean;
}

/**
 * A command for one record, as passed to `Decider.decide`. The command's structure was validated
 * before it was appended to the log.
 */
export interface RecordCommand<Name extends string = string, Data = unknown> {
  readonly name: Name;
  readonly data: Data;
  /**
   * The preconditions that the client sent with the command. The state machine has already checked
   * them, but the command logic may also read them.
   */
  readonly expect: JsonRecordData | null;
  /** Only for a put: the top-level fields that the writer knows. The others keep their values. */
  readonly knownFields?: readonly string[] | undefined;
  /** True for a patch that only seals the stored values of secret fields with another key. */
  readonly isResealing?: boolean | undefined;
}

export interface DomainEvent<
  Type extends string = string,
  Data extends JsonRecordData = JsonRecordData,
> {
  readonly type: Type;
  readonly data: Data;
}

/**
 * Converts an interface that maps event names to payload types into a union of `DomainEvent` types.
 */
export type DomainEventUnion<Events> = {
  [Type in keyof Events & string]: DomainEvent<Type, Events[Type] & JsonRecordData>;
}[keyof Events & string];

/**
 * The reason why a command was rejected. `rule` is a stable, documented id, which a RULE_VIOLATED
 * error carries in `details.rule`.
 */
export interface Rejection {
  readonly code: ErrorCode;
  readonly rule: string;
  readonly message: string;
  readonly details?: JsonRecordData;
}

/**
 * Selects the lease that a command renews: `record` is the lease whose expiry deletes the record,
 * and `ownership` is the lease whose expiry removes the record's owner.
 */
export type LeaseRenewalTarget = 'record' | 'ownership';

/**
 * The result of evaluating a command: accepted with a list of events, or rejected. An accepted
 * command without events changes nothing, unless `renews` is set. In that case the named lease is
 * renewed and the record keeps its version.
 */
export type Decision<E extends DomainEvent = DomainEvent> =
  | {
      readonly accepted: true;
      readonly events: readonly E[];
      readonly renews: LeaseRenewalTarget | null;
      /** Set by a declared command, whose event carries the intent to the readers. */
      readonly intent?: ChangeIntent;
    }
  | { readonly accepted: false; readonly rejection: Rejection };

/**
 * The business logic of one kind of record: it turns commands into events and applies events to the
 * record. A decider is pure and synchronous, and runs on every replica. It does not handle
 * versions, fencing tokens, leases, preconditions or deduplication, because the state machine does
 * that for all kinds.
 */
export interface Decider<
  V extends JsonRecordData = JsonRecordData,
  C extends RecordCommand = RecordCommand,
  E extends DomainEvent = DomainEvent,
> {
  decide(state: RecordState<V>, command: C, context: DecideContext): Decision<E>;
  /**
   * Returns the record's value after `event`, or null if it is removed. Never mutates its inputs.
   */
  evolve(value: V | null, event: E): V | null;
}

/** The state of a record that does not exist. */
export const ABSENT_RECORD_STATE: RecordState<never> = {
  value: null,
  version: 0,
  ownership: null,
  dependents: 0,
  hasParent: true,
};

export const accept = <E extends DomainEvent>(...events: E[]): Decision<E> => ({
  accepted: true,
  events,
  renews: null,
});

/** Accepts a command and restarts the time to live of the given lease, without any event. */
export const acceptAndRenewLease = (lease: LeaseRenewalTarget): Decision<never> => ({
  accepted: true,
  events: [],
  renews: lease,
});

export const rejection = (
  code: ErrorCode,
  rule: string,
  message: string,
  details: JsonRecordData = {},
): Rejection => ({ code, rule, message, details });

export const reject = (
  code: ErrorCode,
  rule: string,
  message: string,
  details: JsonRecordData = {},
): Decision<never> => ({ accepted: false, rejection: rejection(code, rule, message, details) });

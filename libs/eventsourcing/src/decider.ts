import type { LogIndex, LogTime, Term } from '@metad/foundation';
import type { ErrorCode } from '@metad/contract';
import type { Ownership, Value } from './record.js';

/** The inputs that a decider may use in addition to the record and the command. */
export interface DecideContext {
  readonly now: LogTime;
  readonly index: LogIndex;
  readonly term: Term;
  /** The feature level at this log entry, so that replaying an old entry gives its old result. */
  readonly level: number;
}

/** The current state of the record that a command targets, as passed to a decider. */
export interface RecordState<V extends Value = Value> {
  /** The record's value, or null if the record does not exist. */
  readonly value: V | null;
  /** The record's version, or 0 if the record does not exist. */
  readonly version: number;
  /**
   * The record's ownership, or null if it has no owner or the ownership lease has run out, even if
   * the expiry is not in the log yet.
   */
  readonly ownership: Ownership | null;
  /** Number of records of other kinds that have this record as their parent. */
  readonly dependents: number;
  /** False if the record requires a parent record that does not exist. */
  readonly hasParent: boolean;
}

/** A command as passed to a decider. Its structure was validated before it entered the log. */
export interface KindCommand<Name extends string = string, Data = unknown> {
  readonly name: Name;
  readonly data: Data;
  /** The client's preconditions, which have already been checked. A decider may inspect them. */
  readonly expect: Value | null;
}

export interface DomainEvent<Type extends string = string, Data extends Value = Value> {
  readonly type: Type;
  readonly data: Data;
}

/** The union of event types for an interface that maps each event name to its data. */
export type DomainEventUnion<Events> = {
  [Type in keyof Events & string]: DomainEvent<Type, Events[Type] & Value>;
}[keyof Events & string];

/**
 * The reason why a command was rejected. `rule` is a stable, documented id, which a RULE_VIOLATED
 * error carries in `details.rule`.
 */
export interface Rejection {
  readonly code: ErrorCode;
  readonly rule: string;
  readonly message: string;
  readonly details?: Value;
}

/** Selects which lease a command renews: the record's own, or the lease on its ownership. */
export type LeaseTarget = 'record' | 'ownership';

/**
 * A decider's verdict on a command. Acceptance without events changes nothing (`noop`), unless
 * `renews` is set, which restarts a lease without creating a new version.
 */
export type Decision<E extends DomainEvent = DomainEvent> =
  | { readonly accepted: true; readonly events: readonly E[]; readonly renews: LeaseTarget | null }
  | { readonly accepted: false; readonly rejection: Rejection };

/**
 * The rules of one kind of record. A decider is pure and synchronous, and runs on every replica.
 * The state machine handles versions, fences, leases, preconditions and deduplication for all
 * kinds, so a decider does not.
 */
export interface Decider<
  V extends Value = Value,
  C extends KindCommand = KindCommand,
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
export const renew = (lease: LeaseTarget): Decision<never> => ({
  accepted: true,
  events: [],
  renews: lease,
});

export const rejection = (
  code: ErrorCode,
  rule: string,
  message: string,
  details: Value = {},
): Rejection => ({ code, rule, message, details });

export const reject = (
  code: ErrorCode,
  rule: string,
  message: string,
  details: Value = {},
): Decision<never> => ({ accepted: false, rejection: rejection(code, rule, message, details) });

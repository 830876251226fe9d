import type {
  Decider,
  Decision,
  DomainEvent,
  LeaseRenewalTarget,
  Rejection,
  StoredRecord,
  Value,
} from '@metad/eventsourcing';
import type { z } from 'zod';
import type { KindDeclaration } from '../index.js';
import type { FastValidator } from './plain-data.js';

/** The key that is hashed to choose a command's partition. */
export interface PartitionRouting {
  readonly key: string;
  /** True to hash the whole key (`getPrefixPartitionKey`), false to hash up to its last `/`. */
  readonly prefix: boolean;
}

/** Defines how one command of a kind is validated and routed. */
export interface CommandDefinition<D = unknown> {
  /** The command's name, such as `AssignResource`, which is the last token of its NATS subject. */
  readonly name: string;
  readonly kind: string;
  /**
   * Schema of the command's data. It must be a strict object without transforms or defaults, so
   * that the log receives exactly the bytes that were validated.
   */
  readonly schema: z.ZodType;
  /**
   * Optional cheap check that accepts common valid data, so that it needs no Zod validation.
   * Worthwhile for high-volume commands.
   */
  readonly plain?: FastValidator;
  routing(namespace: string, data: D): PartitionRouting;
  /**
   * Returns the keys of the records that the command targets. Most commands target exactly one
   * record. A command that targets several must also define `report`.
   */
  recordKeys(data: D): readonly string[];
  /**
   * True if the command can add data. Commands that cannot are accepted even when the namespace is
   * over quota or the disk is nearly full.
   */
  readonly grows: boolean;
  /**
   * Defined only for multi-record commands such as `RenewInstances`, in which each record is
   * decided independently. Returns the event that tells the client which records were missing. That
   * event appears only in the reply and is not published.
   */
  report?(data: D, unknownKeys: ReadonlySet<string>): DomainEvent;
}

/**
 * The two validators for the data of a record or a command: a fast check for common input, and the
 * complete Zod schema.
 */
export interface RecordValidators {
  readonly plain: FastValidator;
  readonly schema: () => z.ZodType;
}

/**
 * Implements the `SetRecord` command, which overwrites a record, for a kind with hand-written
 * events. Returns the events that turn `before` into `after`, or a rejection. `before` is null for
 * a new record, and `after` is null for a removal.
 */
export type SetRecordHandler<V extends Value = Value> = (
  before: V | null,
  after: V | null,
) => Decision;

/**
 * A kind (record type) in the form that the state machine runs: its declaration, validators and
 * command logic. `evolve` is called only for hand-written events, which the declaration marks as
 * `rule`.
 */
export interface KindDefinition extends Decider {
  readonly kind: string;
  readonly declaration: KindDeclaration;
  readonly commands: readonly CommandDefinition[];
  readonly form: RecordValidators;
  /** Schema of the `expect` conditions that the kind's commands accept. */
  readonly expectation: z.ZodType;
  /** Returns the event to emit when a record's TTL or its ownership's TTL runs out. */
  expiryOf(lease: LeaseRenewalTarget, record: StoredRecord): DomainEvent;
  /** Returns a rejection if a record violates the declaration. Only dynamic kinds define this. */
  readonly misfitOf?: (record: StoredRecord, isNew: boolean) => Rejection | null;
  /**
   * The kind's new definition while a declaration change is pending, or null while the kind is
   * being removed. Writes must satisfy the new definition too.
   */
  readonly next?: KindDefinition | null;
}

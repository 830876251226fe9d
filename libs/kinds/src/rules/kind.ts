import type {
  Decider,
  Decision,
  DomainEvent,
  LeaseTarget,
  Rejection,
  StoredRecord,
  Value,
} from '@metad/eventsourcing';
import type { z } from 'zod';
import type { KindDeclaration } from '../index.js';
import type { FastValidator } from './plain-data.js';

/** The key that is hashed to choose a command's partition. */
export interface Routing {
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
  /** Fast check that lets common data skip the schema. Worthwhile for high-volume commands. */
  readonly plain?: FastValidator;
  routing(namespace: string, data: D): Routing;
  /** Returns the keys of the records that the command targets: one, unless `report` is defined. */
  recordKeys(data: D): readonly string[];
  /** False for removals, which are accepted even over quota or when the disk is nearly full. */
  readonly grows: boolean;
  /**
   * Defined only for multi-record commands such as `RenewInstances`, in which each record is
   * decided independently. Returns the event that tells the client which records were missing. That
   * event appears only in the reply and is not published.
   */
  report?(data: D, unknownKeys: ReadonlySet<string>): DomainEvent;
}

/** The fast check and the full schema that validate the data of a record or a command. */
export interface RecordValidators {
  readonly plain: FastValidator;
  readonly schema: () => z.ZodType;
}

/**
 * Implements `SetRecord` for a kind with coded events. Returns the events that turn `before` into
 * `after`, or a rejection. One of the two values may be null.
 */
export type SetRecordHandler<V extends Value = Value> = (
  before: V | null,
  after: V | null,
) => Decision;

/**
 * A kind as the state machine uses it: its declaration, commands, validators and decider. `evolve`
 * is called only for events with the effect `rule`.
 */
export interface KindDefinition extends Decider {
  readonly kind: string;
  readonly declaration: KindDeclaration;
  readonly commands: readonly CommandDefinition[];
  readonly form: RecordValidators;
  /** Schema of the `expect` conditions that the kind's commands accept. */
  readonly expectation: z.ZodType;
  /** Returns the event to emit when a record's TTL or its ownership's TTL runs out. */
  expiryOf(lease: LeaseTarget, record: StoredRecord): DomainEvent;
  /** Returns a rejection if a record violates the declaration. Only dynamic kinds define this. */
  readonly misfitOf?: (record: StoredRecord, isNew: boolean) => Rejection | null;
  /** The pending definition, which records must also satisfy, or null if removal is pending. */
  readonly next?: KindDefinition | null;
}

import type {
  Decider,
  Decision,
  DomainEvent,
  LeaseRenewalTarget,
  Rejection,
  StoredRecord,
  JsonRecordData,
} from '@metad/eventsourcing';
import type { z } from 'zod';
import type { KindDeclaration } from '../index.js';
import type { FastValidator } from './plain-data.js';

/** The key that is hashed to choose a command's partition. */
export interface PartitionRouting {
  readonly key: string;
  /**
   * If true, the whole key is hashed to choose the partition (see `getPrefixPartitionKey`). If
   * false, only the part before the key's last `/` is hashed.
   */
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
  /** The declared fields that the command's data may contain, besides the key. */
  readonly fields?: KindDeclaration['fields'];
  routing(namespace: string, data: D): PartitionRouting;
  /**
   * Returns the keys of the records that the command targets. Most commands target exactly one
   * record. A command that targets several records must also define the `report` method.
   */
  recordKeys(data: D): readonly string[];
  /**
   * True if the command can add data. A command that cannot add data is accepted even when the
   * namespace is over quota or the disk is nearly full.
   */
  readonly grows: boolean;
  /**
   * Returns true if the preconditions (`expect`) restrict the command to renewing an existing
   * lease. Such a command adds no data, whatever `grows` says.
   */
  isRenewal?(expect: unknown): boolean;
  /**
   * Returns the event that tells the client which of the targeted records do not exist. The event
   * appears only in the reply and is not published. This method is defined only for commands that
   * process several records independently, such as `RenewInstances`.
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
export type SetRecordHandler<V extends JsonRecordData = JsonRecordData> = (
  before: V | null,
  after: V | null,
) => Decision;

/**
 * A kind (record type) in the form that the state machine runs: its declaration, validators and
 * command logic. The `evolve` method applies an event to a record. The state machine calls it only
 * for events that are implemented in code (declared with the effect `rule`).
 */
export interface KindDefinition extends Decider {
  readonly kind: string;
  readonly declaration: KindDeclaration;
  readonly commands: readonly CommandDefinition[];
  readonly form: RecordValidators;
  /**
   * Returns the schema of the `expect` conditions that the kind's commands accept. A getter would
   * make V8 store the kind as a hash table, which slows down every read of its properties.
   */
  readonly expectation: () => z.ZodType;
  /** Returns the fast check that precedes that schema. */
  readonly plainExpectation?: () => FastValidator;
  /**
   * Returns the data of the record that a claim creates if the record does not exist. Only the
   * `_lock` kind creates records that way.
   */
  readonly valueOnFirstClaim?: (claim: JsonRecordData) => JsonRecordData;
  /** Returns the event to emit when a record's TTL or its ownership's TTL runs out. */
  expiryOf(lease: LeaseRenewalTarget, record: StoredRecord): DomainEvent;
  /**
   * Returns a rejection if a record violates its kind's declaration, and null otherwise. Only kinds
   * that are declared at run time have this function. The log entry of `context` pays for the checks.
   */
  readonly misfitOf?: (
    record: StoredRecord,
    isNew: boolean,
    context?: { readonly level: number },
  ) => Rejection | null;
  /**
   * Set while the kind's declaration is being changed: the new definition, which writes must
   * satisfy in addition to the current one. Null while the kind is being removed.
   */
  readonly next?: KindDefinition | null;
  /** See `AppliedKind.droppedSecrets`. */
  readonly droppedSecrets?: readonly string[];
  /** See `AppliedKind.claiming`. */
  readonly claiming?: KindDeclaration['uniqueInNamespace'];
  /** See `AppliedKind.releasing`. */
  readonly releasing?: KindDeclaration['uniqueInNamespace'];
}

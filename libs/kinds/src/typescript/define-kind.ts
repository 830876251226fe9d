import type {
  DecideContext,
  Decision,
  DomainEvent,
  RecordCommand,
  RecordState,
  Rejection,
  JsonRecordData,
} from '@metad/eventsourcing';
import type { z } from 'zod';
import type {
  CommandDataByName,
  CustomCommandDataOf,
  DeclarationOf,
  EventDataByName,
  RecordDataOf,
  WithOptionalManagedFields,
} from '../index.js';
import type { kindDeclarationSchema } from '../rules/declaration-parser/declaration-schema.js';

type Immutable<T> = T extends object ? { readonly [N in keyof T]: Immutable<T[N]> } : T;

/**
 * Declaration of an application's custom kind. It has the same structure as a kind in YAML, but
 * cannot have `references`, `cascade`, `includes`, `checks`, `commands`, `errors`, `dropped`,
 * `from`, `secret`, `commandsOnly`, `where` or conditions on the parent. `consumes` can be only on
 * a field, and names one remainder of the parent. An applied kind may consume a remainder of such a
 * kind.
 *
 * The kind has `reconciled`, `finalizers`, `remainderOf`, `consumes` and `uniqueInNamespace` either
 * from its first version or never. A node whose code changes one of them stops before it opens any
 * records.
 */
export type CustomKind = Immutable<z.input<typeof kindDeclarationSchema>>;
type Fields = NonNullable<CustomKind['fields']>;

/**
 * Declares a custom kind (record type). Returns its argument unchanged, but preserves the literal
 * types so that TypeScript can infer the types of records and commands.
 */
export const defineKind = <const K extends CustomKind>(kind: K): K => kind;

type As<T, U> = T extends U ? T : never;

/** Type of the data in a record of kind `K`. */
export type RecordOf<K extends CustomKind> = RecordDataOf<DeclarationOf<K>>;

/**
 * Additional commands that an application defines for a custom kind. Maps each command name to the
 * declarations of its fields, excluding the record's key fields.
 */
export type CustomCommands = Readonly<Record<string, Fields>>;

type Named<T> = { [N in keyof T & string]: RecordCommand<N, T[N]> }[keyof T & string];
type OwnData<K extends CustomKind, C extends CustomCommands> = {
  [N in keyof C]: CustomCommandDataOf<K, C[N]>;
};

/**
 * Union of all commands of a custom kind: the generated ones, such as put and delete, and those
 * that the application defines.
 */
export type CommandOf<K extends CustomKind, C extends CustomCommands = Record<never, never>> =
  | Named<CommandDataByName<DeclarationOf<K>>>
  | Named<OwnData<K, C>>;

type Happened<T> = { [N in keyof T & string]: DomainEvent<N, As<T[N], JsonRecordData>> }[keyof T &
  string];
/**
 * Union of all events of a custom kind. An event that the application defines carries the whole
 * updated record as its data.
 */
export type EventOf<K extends CustomKind, E extends string = never> =
  | Happened<EventDataByName<DeclarationOf<K>>>
  | (E extends E ? DomainEvent<E, As<RecordOf<K>, JsonRecordData>> : never);

/** The command that removes a finalizer, which metad decides without an application's rules. */
type FinalizeCommandOf<Commands> = {
  [N in keyof Commands]: Commands[N] extends 'finalize' ? { readonly name: N } : never;
}[keyof Commands];

/** An event as rules return it. metad sets the managed fields afterwards. */
type DecidedEvent<K extends CustomKind, Event> =
  Event extends DomainEvent<infer Type, infer Data>
    ? DomainEvent<Type, As<WithOptionalManagedFields<DeclarationOf<K>, Data>, JsonRecordData>>
    : never;

/**
 * Business rules of a custom kind that its declaration cannot express. The rules must be pure and
 * synchronous, because every replica runs them at a different time and must reach the same result.
 * They must not use randomness, I/O or any clock other than `context.now`.
 */
export interface KindRules<
  K extends CustomKind,
  C extends CustomCommands = CustomCommands,
  E extends string = string,
> {
  /**
   * Increase this version whenever the command logic changes. Replicas must run identical logic, so
   * a node executes commands only if its version matches the cluster's.
   */
  readonly version: number;
  readonly commands?: C;
  readonly events?: readonly E[];
  /**
   * Applies `initial` and `moves` to log entries below feature level 11 too. Rules that have this option
   * must keep it, because it is part of their fingerprint. New rules do not need it.
   */
  readonly enforceMoves?: boolean;
  /**
   * Accepts or rejects a command. Return null to use the standard handling of put, patch, delete
   * and ownership commands. For a custom command, return null only if the record does not exist,
   * which rejects the command as not found.
   */
  decide(
    state: RecordState<As<RecordOf<K>, JsonRecordData>>,
    command: Exclude<CommandOf<K, C>, FinalizeCommandOf<DeclarationOf<K>['commands']>>,
    context: DecideContext,
  ): Decision<DecidedEvent<K, EventOf<K, NoInfer<E>>>> | null;
  /**
   * Validates the record that any command would produce. Returns a rejection, or null if valid.
   * metad always passes the command's time as `now`, so that a new rule can spare old commands.
   */
  check?(record: RecordOf<K>, now?: number): Rejection | null;
}

/**
 * Defines the business rules (command logic) of a custom kind. TypeScript infers the types of their
 * arguments from the kind's declaration.
 */
export const defineRules = <
  K extends CustomKind,
  const C extends CustomCommands = Record<never, never>,
  const E extends string = never,
>(
  _kind: K,
  rules: KindRules<K, C, E>,
): KindRules<K, C, E> => rules;

/** The business rules of any custom kind: `KindRules` without its type parameters. */
export interface UntypedKindRules {
  readonly version: number;
  readonly commands?: CustomCommands;
  readonly events?: readonly string[];
  readonly enforceMoves?: boolean;
  decide(state: RecordState, command: RecordCommand, context: DecideContext): Decision | null;
  check?(record: JsonRecordData, now?: number): Rejection | null;
}

/** A custom kind that is compiled into the server, with its rules if it has any. */
export type TypeScriptKind = CustomKind & { readonly rules?: UntypedKindRules };

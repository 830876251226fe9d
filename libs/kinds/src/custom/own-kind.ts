import type {
  DecideContext,
  Decision,
  DomainEvent,
  KindCommand,
  RecordState,
  Rejection,
  Value,
} from '@metad/eventsourcing';
import type { z } from 'zod';
import type { CommandsOf, EventsOf, KindDeclaration, PutDataOf, RecordDataOf } from '../index.js';
import type { writtenForm } from '../rules/dynamic/written-form.js';

type Immutable<T> = T extends object ? { readonly [N in keyof T]: Immutable<T[N]> } : T;

/** A kind as an application writes it: in TypeScript the same as in YAML. */
export type OwnKind = Immutable<z.input<typeof writtenForm>>;
type Fields = NonNullable<OwnKind['fields']>;

/** Keeps the exact text of a kind, from which the types of its records and commands are derived. */
export const defineKind = <const K extends OwnKind>(kind: K): K => kind;

type Pascal<S extends string> = S extends `${infer First}-${infer Rest}`
  ? `${Capitalize<First>}${Pascal<Rest>}`
  : Capitalize<S>;
type As<T, U> = T extends U ? T : never;

interface Verbs {
  readonly Put: 'put';
  readonly Patch: 'patch';
  readonly Delete: 'delete';
}
interface OwnerVerbs {
  readonly Claim: 'claim';
  readonly Transfer: 'transfer';
  readonly Release: 'release';
}
interface Effects {
  readonly Changed: 'put';
  readonly Deleted: 'delete';
}
interface OwnerEffects {
  readonly Claimed: 'claim';
  readonly Renewed: 'renew';
  readonly Transferred: 'transfer';
  readonly Released: 'release';
  readonly Abandoned: 'lapse';
}
type Owned<K, T> = K extends { readonly owner: true } ? T : unknown;

/** A list has a most that it holds, also where none is written. */
type Sized<F> = {
  readonly [N in keyof F]: F[N] extends { readonly type: 'list' }
    ? F[N] & { readonly max: number }
    : F[N];
};

/** What `readKind` makes of a kind, as far as types follow from it. */
type Completed<K extends OwnKind, F = K['fields']> = As<
  {
    readonly kind: K['kind'];
    readonly about: string;
    readonly key: K['key'];
    readonly partitionKey: string;
    readonly fields: F extends Fields ? Omit<Sized<F>, K['key'][number]> : Record<never, never>;
    readonly numbered: Pick<K['fields'], Extract<keyof K['fields'], K['key'][number]>>;
    readonly commands: {
      readonly [
        V in keyof (Verbs & Owned<K, OwnerVerbs>) & string as `${V}${Pascal<K['kind']>}`
      ]: (Verbs & OwnerVerbs)[V & keyof (Verbs & OwnerVerbs)];
    };
    readonly events: {
      readonly [
        E in keyof (Effects & Owned<K, OwnerEffects>) & string as `${Pascal<K['kind']>}${E}`
      ]: (Effects & OwnerEffects)[E & keyof (Effects & OwnerEffects)];
    };
  } & (K extends { readonly ttl: 'required' }
    ? { readonly ttl: true }
    : K extends { readonly ttl: 'optional' }
      ? { readonly ttl: 'optional' }
      : unknown),
  KindDeclaration
>;

/** The data of a record. */
export type RecordOf<K extends OwnKind> = RecordDataOf<Completed<K>>;

/** Commands that the rules add: by name, what each takes beside the key of its record. */
export type OwnCommands = Readonly<Record<string, Fields>>;

type Named<T> = { [N in keyof T & string]: KindCommand<N, T[N]> }[keyof T & string];
type OwnData<K extends OwnKind, C extends OwnCommands> = {
  [N in keyof C]: PutDataOf<Completed<Omit<K, 'ttl'> & { ttl?: never }, C[N]>>;
};

/** Every command of a kind: those that follow from its declaration, and those of its rules. */
export type CommandOf<K extends OwnKind, C extends OwnCommands = Record<never, never>> =
  Named<CommandsOf<Completed<K>>> | Named<OwnData<K, C>>;

type Happened<T> = { [N in keyof T & string]: DomainEvent<N, As<T[N], Value>> }[keyof T & string];
/** Every event of a kind. Those of its rules carry the record as it then is. */
export type EventOf<K extends OwnKind, E extends string = never> =
  Happened<EventsOf<Completed<K>>> | (E extends E ? DomainEvent<E, As<RecordOf<K>, Value>> : never);

/**
 * What data cannot say of a kind. Pure and synchronous: every replica runs it, at different times,
 * and must come to the same result. No clock but `context.now`, no chance, no I/O.
 */
export interface KindRules<
  K extends OwnKind,
  C extends OwnCommands = OwnCommands,
  E extends string = string,
> {
  /** Raise it with every change of the rules: nodes with different ones never decide together. */
  readonly version: number;
  readonly commands?: C;
  readonly events?: readonly E[];
  /**
   * Is asked first about every command. Null leaves it to the declaration, which refuses commands
   * of the rules where there is no record.
   */
  decide(
    state: RecordState<As<RecordOf<K>, Value>>,
    command: CommandOf<K, C>,
    context: DecideContext,
  ): Decision<EventOf<K, NoInfer<E>>> | null;
  /** Why there cannot be such a record, whichever command would make it; null where it can be. */
  check?(record: RecordOf<K>): Rejection | null;
}

/** The rules of `kind`, with the types that follow from it. */
export const defineRules = <
  K extends OwnKind,
  const C extends OwnCommands = Record<never, never>,
  const E extends string = never,
>(
  _kind: K,
  rules: KindRules<K, C, E>,
): KindRules<K, C, E> => rules;

/** Rules of any kind. */
export interface AnyRules {
  readonly version: number;
  readonly commands?: OwnCommands;
  readonly events?: readonly string[];
  decide(state: RecordState, command: KindCommand, context: DecideContext): Decision | null;
  check?(record: Value): Rejection | null;
}
export type RuledKind = OwnKind & { readonly rules?: AnyRules };

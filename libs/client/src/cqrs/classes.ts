import type * as Cqrs from '@nestjs/cqrs';
import type { CommandReply } from '@metad/contract';
import { madeOnce } from '@metad/foundation';
import { queryNames, type CommandsOf, type EventsOf, type KindDeclaration } from '@metad/kinds';
import type { CommandOptions, QueryOptions } from '../client-options.js';
import type {
  AnswerOf,
  Commands,
  DataOf,
  EventDataOf,
  Events,
  ParamsOf,
  Queries,
} from '../kinds/catalog.js';
import type { GivenQueryName } from '../kinds/given.js';
import type { ChangeMessage } from '../watch/watch-types.js';

interface Elsewhere {
  /** Overrides the client's namespace. */
  readonly namespace?: string;
}
export type SentCommandOptions = CommandOptions & Elsewhere;
export type SentQueryOptions = QueryOptions & Elsewhere;

/**
 * Carries the result type that `execute` of `@nestjs/cqrs` infers from its `Command` and `Query`
 * classes. Version 10 lacks those classes, so there the caller must name the result type.
 */
type Yielding<Base extends 'Command' | 'Query', Result> = typeof Cqrs extends {
  readonly [Name in Base]: abstract new () => infer Carrier;
}
  ? { readonly [Key in keyof Carrier]: Result }
  : unknown;

type SentClass<Data, Options, Result> = new (
  data: Data,
  options?: Options,
) => { readonly data: Data; readonly options: Options } & Result;

export type CommandClass<
  Name extends string,
  K extends KindDeclaration = KindDeclaration,
> = SentClass<DataOf<Name, K>, SentCommandOptions, Yielding<'Command', CommandReply>>;

export type QueryClass<
  Name extends string,
  K extends KindDeclaration = KindDeclaration,
> = SentClass<ParamsOf<Name, K>, SentQueryOptions, Yielding<'Query', AnswerOf<Name, K>>>;

export interface EventClass<Name extends string, K extends KindDeclaration = KindDeclaration> {
  /** The event name, used to find the handlers of a committed event. */
  readonly happens: string;
  new (
    data: EventDataOf<Name, K>,
    change: ChangeMessage,
  ): {
    readonly data: EventDataOf<Name, K>;
    /** The full change message, including the record, the log position and the actor. */
    readonly change: ChangeMessage;
  };
}

/** Creates a command or query class with the given name. */
function sentAs(name: string): unknown {
  const named = {
    [name]: class {
      constructor(
        readonly data: object,
        readonly options: object = {},
      ) {}
    },
  };
  return named[name];
}

function happened(name: string): unknown {
  const named = {
    [name]: class {
      static readonly happens = name;
      constructor(
        readonly data: object,
        readonly change: ChangeMessage,
      ) {}
    },
  };
  return named[name];
}

export const commandNamed = <Name extends keyof Commands>(name: Name) =>
  sentAs(name) as CommandClass<Name>;
export const queryNamed = <Name extends keyof Queries>(name: Name) =>
  sentAs(name) as QueryClass<Name>;
export const eventNamed = <Name extends keyof Events>(name: Name) =>
  happened(name) as EventClass<Name>;

const classes = (names: readonly string[], make: (name: string) => unknown): object =>
  Object.fromEntries(names.map((name) => [name, make(name)]));

/** Returns a class for each command of a kind. Repeated calls return the same classes. */
export const commandsOf = madeOnce((kind: KindDeclaration) =>
  classes(Object.keys(kind.commands), sentAs),
) as <const K extends KindDeclaration>(
  kind: K,
) => { readonly [Name in keyof CommandsOf<K> & string]: CommandClass<Name, K> };

/** Returns a class for each query of a kind. Repeated calls return the same classes. */
export const queriesOf = madeOnce((kind: KindDeclaration) =>
  classes([...Object.values(queryNames(kind)), ...(kind.lookUps ?? [])], sentAs),
) as <const K extends KindDeclaration>(
  kind: K,
) => { readonly [Name in GivenQueryName<K>]: QueryClass<Name, K> };

/** Returns a class for each event of a kind. Repeated calls return the same classes. */
export const eventsOf = madeOnce((kind: KindDeclaration) =>
  classes(Object.keys(kind.events), happened),
) as <const K extends KindDeclaration>(
  kind: K,
) => { readonly [Name in keyof EventsOf<K> & string]: EventClass<Name, K> };

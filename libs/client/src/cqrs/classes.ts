import type * as Cqrs from '@nestjs/cqrs';
import type { CommandReply } from '@metad/contract';
import { memoizeByObject } from '@metad/foundation';
import {
  queryNames,
  type CommandDataByName,
  type EventDataByName,
  type KindDeclaration,
} from '@metad/kinds';
import type { CommandOptions, QueryOptions } from '../client-options.js';
import type {
  QueryReplyOf,
  Commands,
  CommandDataOf,
  EventDataOf,
  Events,
  QueryParamsOf,
  Queries,
} from '../kinds/catalog.js';
import type { DynamicKindQueryName } from '../kinds/dynamic-kinds.js';
import type { ChangeMessage } from '../watch/watch-types.js';

export interface NamespaceOverride {
  /** Overrides the client's namespace. */
  readonly namespace?: string;
}
export type BusCommandOptions = CommandOptions & NamespaceOverride;
export type BusQueryOptions = QueryOptions & NamespaceOverride;

/**
 * Lets `CommandBus.execute` and `QueryBus.execute` infer their result type, by imitating the
 * `Command` and `Query` base classes of `@nestjs/cqrs`. Version 10 of that package has no such
 * classes, so its users must specify the result type themselves.
 */
export type ResultCarrier<Base extends 'Command' | 'Query', Result> = typeof Cqrs extends {
  readonly [Name in Base]: abstract new () => infer Carrier;
}
  ? { readonly [Key in keyof Carrier]: Result }
  : unknown;

type RequestClass<Data, Options, Result> = new (
  data: Data,
  options?: Options,
) => { readonly data: Data; readonly options: Options } & Result;

export type CommandClass<
  Name extends string,
  K extends KindDeclaration = KindDeclaration,
> = RequestClass<CommandDataOf<Name, K>, BusCommandOptions, ResultCarrier<'Command', CommandReply>>;

export type QueryClass<
  Name extends string,
  K extends KindDeclaration = KindDeclaration,
> = RequestClass<
  QueryParamsOf<Name, K>,
  BusQueryOptions,
  ResultCarrier<'Query', QueryReplyOf<Name, K>>
>;

export interface EventClass<Name extends string, K extends KindDeclaration = KindDeclaration> {
  /** The event name, used to find the handlers of a committed event. */
  readonly happens: string;
  new (
    data: EventDataOf<Name, K>,
    change: ChangeMessage,
    isReplay?: boolean,
  ): {
    readonly data: EventDataOf<Name, K>;
    /** The full change message, including the record, the log position and the actor. */
    readonly change: ChangeMessage;
    /** True if the subscription has passed this event before, or was created after it. */
    readonly isReplay?: boolean;
  };
}

/** Creates a command or query class with the given name. */
function defineRequestClass(name: string): unknown {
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

/** The event classes that were created so far, by event name. */
export const declaredEventClasses = new Map<string, unknown>();

function defineEventClass(name: string, declaration?: KindDeclaration): unknown {
  const named = {
    [name]: class {
      static readonly happens = name;
      static readonly declaration = declaration;
      constructor(
        readonly data: object,
        readonly change: ChangeMessage,
        readonly isReplay = false,
      ) {}
    },
  };
  declaredEventClasses.set(name, named[name]);
  return named[name];
}

export const createCommandClass = <Name extends keyof Commands>(name: Name) =>
  defineRequestClass(name) as CommandClass<Name>;
export const createQueryClass = <Name extends keyof Queries>(name: Name) =>
  defineRequestClass(name) as QueryClass<Name>;
export const createEventClass = <Name extends keyof Events>(name: Name) =>
  defineEventClass(name) as EventClass<Name>;

const classes = (names: readonly string[], make: (name: string) => unknown): object =>
  Object.fromEntries(names.map((name) => [name, make(name)]));

/** Returns a class for each command of a kind. Repeated calls return the same classes. */
export const commandsOf = memoizeByObject((kind: KindDeclaration) =>
  classes(Object.keys(kind.commands), defineRequestClass),
) as <const K extends KindDeclaration>(
  kind: K,
) => { readonly [Name in keyof CommandDataByName<K> & string]: CommandClass<Name, K> };

/** Returns a class for each query of a kind. Repeated calls return the same classes. */
export const queriesOf = memoizeByObject((kind: KindDeclaration) =>
  classes([...Object.values(queryNames(kind)), ...(kind.lookUps ?? [])], defineRequestClass),
) as <const K extends KindDeclaration>(
  kind: K,
) => { readonly [Name in DynamicKindQueryName<K>]: QueryClass<Name, K> };

/** Returns a class for each event of a kind. Repeated calls return the same classes. */
export const eventsOf = memoizeByObject((kind: KindDeclaration) =>
  classes(Object.keys(kind.events), (name) => defineEventClass(name, kind)),
) as <const K extends KindDeclaration>(
  kind: K,
) => { readonly [Name in keyof EventDataByName<K> & string]: EventClass<Name, K> };

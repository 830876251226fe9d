import type { InjectionToken, Provider } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import type { Subjects } from '@metad/contract';
import type { ProgramKinds } from '@metad/kinds/custom';
import type { Clock } from '@metad/foundation';
import type { Configuration } from '../config/configuration.js';
import type { Tracing } from '../telemetry/tracing/tracing.js';
import type { Logger } from './logger.js';
import type * as tokens from './tokens.js';

declare const held: unique symbol;

/** Where the application keeps what is not of a class of our own. */
export type Token<T> = symbol & { readonly [held]: T };

/** The type of the value that each plain symbol of `tokens.ts` provides. */
interface Provided {
  [tokens.CONFIGURATION]: Configuration;
  [tokens.LOGGER]: Logger;
  [tokens.CLOCK]: Clock;
  [tokens.CONNECTION]: NatsConnection;
  [tokens.SUBJECTS]: Subjects;
  [tokens.PROGRAM_KINDS]: ProgramKinds;
  [tokens.TRACING]: Tracing | null;
}

type Class<T = object> = abstract new (...parts: never[]) => T;
type Tokens = Readonly<Record<string, Class | Token<unknown> | keyof Provided>>;
type Held<T> = T extends keyof Provided
  ? Provided[T]
  : T extends Token<infer V>
    ? V
    : T extends Class<infer V>
      ? V
      : never;
type Parts<T extends Tokens> = { readonly [Name in keyof T]: Held<T[Name]> };

/** A class that may stand for nothing, such as what needs a database on a node without one. */
export const orNull = <T>(type: Class<T>): Token<T | null> => type as unknown as Token<T | null>;

/** Provides what `make` returns, which gets what stands under each token. */
export const made = <const T extends Tokens>(
  provide: InjectionToken,
  tokens: T,
  make: (parts: Parts<T>) => unknown,
): Provider => ({
  provide,
  inject: Object.values(tokens) as InjectionToken[],
  useFactory: (...values: unknown[]) =>
    make(Object.fromEntries(Object.keys(tokens).map((name, at) => [name, values[at]])) as Parts<T>),
});

/** Calls `join` once every part of the application is made, and before it starts. */
export const joined = <const T extends Tokens>(
  tokens: T,
  join: (parts: Parts<T>) => void,
): Provider => made(Symbol('joined'), tokens, (parts) => ({ onModuleInit: () => join(parts) }));

/** Provides a class that is made from what stands under these tokens, in this order. */
export const madeFrom = <C extends new (...parts: never[]) => object>(
  type: C,
  inject: InjectionToken[],
): Provider => ({
  provide: type,
  inject,
  useFactory: (...parts: ConstructorParameters<C>) => new type(...parts),
});

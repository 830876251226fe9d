/**
 * Adapters for the guards and interceptors that an application passes to `serve()`. Unlike Nest's
 * global guards and interceptors, they run only for commands. They receive the same RPC context
 * whether the command arrived over NATS or HTTP.
 */
import type {
  CallHandler,
  CanActivate,
  ContextType,
  ExecutionContext,
  NestInterceptor,
} from '@nestjs/common';
import type { Reflector } from '@nestjs/core';
import { AcceptsCommands } from '../command/accepts-commands.decorator.js';
import { InFlightCommand } from '../command/in-flight-command.js';
import type { KnownKinds } from '../consensus/state/known-kinds.js';
import { incomingRequestOf } from './incoming-request-of.js';

/**
 * Describes a command to the guards and interceptors that an application passes to `serve()`. They
 * obtain it with `switchToRpc().getContext()`.
 */
export interface CommandContext {
  readonly namespace: string;
  readonly command: string;
  readonly via: 'nats' | 'http';
  /** The authenticated caller, or null if there is none. */
  readonly provedBy: string | null;
}

/**
 * Caches the Nest execution context of each in-flight request, so that all guards and interceptors
 * receive the same object.
 */
const commandContexts = new WeakMap<object, ExecutionContext>();

/** The RPC execution contexts of steps, by the context that the global guards receive. */
const stepContexts = new WeakMap<ExecutionContext, ExecutionContext>();

/** Sets what the guards for commands receive when they are called with the context of a step. */
export function describeStep(context: ExecutionContext, body: object, about: CommandContext): void {
  stepContexts.set(context, createContext('rpc', context, [body, about]));
}

/**
 * Returns the RPC execution context of a command, or null if the request is not a command. Throws
 * if its envelope is invalid.
 */
function commandContextOf(
  context: ExecutionContext,
  reflector: Reflector,
  kinds: KnownKinds,
): ExecutionContext | null {
  const accepts = reflector.get(AcceptsCommands, context.getHandler());
  const request = incomingRequestOf(context);
  if (accepts === undefined || request === undefined) return null;
  const known = commandContexts.get(request);
  if (known !== undefined) return known;

  const submission = new InFlightCommand(request, accepts === 'leader');
  submission.read(kinds.now.registry);
  const { namespace, command } = submission;
  const about: CommandContext = {
    namespace,
    command,
    via: request.via,
    provedBy: request.provedBy,
  };
  const created = createContext('rpc', context, [request.copyOfBody(), about]);
  commandContexts.set(request, created);
  return created;
}

/** Returns a context with the handler of `original`. Like Nest's own, it can switch to any type. */
export function createContext(
  type: ContextType,
  original: ExecutionContext,
  args: unknown[],
): ExecutionContext {
  const argument = (index: number) => (): never => args[index] as never;
  return {
    getType: () => type as never,
    getClass: () => original.getClass(),
    getHandler: () => original.getHandler(),
    getArgs: () => args as never,
    getArgByIndex: (index) => args[index] as never,
    switchToRpc: () => ({ getData: argument(0), getContext: argument(1) }),
    switchToHttp: () => ({
      getRequest: argument(0),
      getResponse: argument(1),
      getNext: argument(2),
    }),
    switchToWs: () => ({ getClient: argument(0), getData: argument(1), getPattern: argument(1) }),
  };
}

/** Returns a global guard that consults `guard` for commands and allows everything else. */
export const restrictGuardToCommands = (
  guard: CanActivate,
  reflector: Reflector,
  kinds: KnownKinds,
): CanActivate => ({
  canActivate(context: ExecutionContext) {
    const command = stepContexts.get(context) ?? commandContextOf(context, reflector, kinds);
    return command === null || guard.canActivate(command);
  },
});

/** Returns a global interceptor that runs `interceptor` for commands only. */
export const restrictInterceptorToCommands = (
  interceptor: NestInterceptor,
  reflector: Reflector,
  kinds: KnownKinds,
): NestInterceptor => ({
  intercept(context: ExecutionContext, next: CallHandler) {
    const command = commandContextOf(context, reflector, kinds);
    return command === null ? next.handle() : interceptor.intercept(command, next);
  },
});

import { Injectable, type CanActivate, type ExecutionContext } from '@nestjs/common';
import { ApplicationConfig, ContextIdFactory, ModuleRef, Reflector } from '@nestjs/core';
import type { Request } from 'express';
import { isObservable, lastValueFrom } from 'rxjs';
import { isObject } from '@metad/foundation';
import { hasSteps, isReadOnlyStep } from '@metad/kinds/rules';
import { AcceptsCommands } from '../command/accepts-commands.decorator.js';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import type { IncomingRequest } from '../transport/incoming-request.js';
import { createContext, describeStep } from './command-enhancers.js';
import { incomingRequestOf } from './incoming-request-of.js';

type Body = Record<string, unknown>;

interface Step {
  readonly namespace: string;
  readonly command: string;
  /** The names that the request would have if the step were sent alone. */
  readonly names: readonly string[];
  readonly body: Body;
}

/**
 * Passes each step of a batch or transaction to the other global guards, as if it had been sent alone.
 * Register it last, so that those guards have accepted the whole request before they see its steps.
 */
@Injectable()
export class StepGuard implements CanActivate {
  constructor(
    private readonly config: ApplicationConfig,
    private readonly moduleRef: ModuleRef,
    private readonly reflector: Reflector,
    private readonly kinds: KnownKinds,
  ) {}

  get hasGuards(): boolean {
    return this.config.getGlobalGuards().length + this.config.getGlobalRequestGuards().length > 0;
  }

  canActivate(context: ExecutionContext): boolean | Promise<boolean> {
    const accepts = this.reflector.get(AcceptsCommands, context.getHandler());
    const request = accepts && incomingRequestOf(context);
    if (request === undefined) return true;
    const steps = this.stepsOf(request, accepts === 'leader');
    return steps.length === 0 || this.checkSteps(context, request, steps);
  }

  /** Leaves out what is malformed, because the controller then rejects the whole request. */
  private stepsOf(request: IncomingRequest, isAtLeader: boolean): Step[] {
    const { namespace, command } = addressOf(request, isAtLeader);
    if (typeof command !== 'string' || !hasSteps(this.kinds.registry, command)) return [];
    const { data, ...envelope } = request.copyOfBody();
    const steps: unknown = isObject(data) && data['commands'];
    return (Array.isArray(steps) ? (steps as unknown[]) : []).flatMap((step) => {
      if (!isObject(step)) return [];
      const { command: name, ...fields } = step;
      if (typeof name !== 'string' || isReadOnlyStep(name)) return [];
      const body = { ...envelope, ...fields, ...('command' in envelope && { command: name }) };
      const names = isAtLeader ? request.names : request.names.with(1, name);
      return { namespace: String(namespace), command: name, names, body };
    });
  }

  private async checkSteps(
    original: ExecutionContext,
    request: IncomingRequest,
    steps: readonly Step[],
  ): Promise<boolean> {
    const { via, provedBy } = request;
    for (const step of steps) {
      const { namespace, command, body } = step;
      const context = createStepContext(original, request, step);
      describeStep(context, body, { namespace, command, via, provedBy });
      for (const guard of await this.guardsFor(context)) {
        const result = await guard.canActivate(context);
        if (!(isObservable(result) ? await lastValueFrom(result) : result)) return false;
      }
    }
    return true;
  }

  /** A guard with the request scope is created for each step, so that it injects that step. */
  private async guardsFor(context: ExecutionContext): Promise<CanActivate[]> {
    const guards = this.config.getGlobalGuards().filter((guard) => guard !== this);
    const scoped = this.config.getGlobalRequestGuards();
    if (scoped.length === 0) return guards;
    const contextId = ContextIdFactory.create();
    this.moduleRef.registerRequestByContextId(injectedRequestOf(context), contextId);
    for (const { token } of scoped)
      guards.push(await this.moduleRef.resolve<CanActivate>(token, contextId, { strict: false }));
    return guards;
  }
}

/** Returns the unvalidated namespace and command name. */
function addressOf(request: IncomingRequest, isAtLeader: boolean): Readonly<Body> {
  if (!isAtLeader) return { namespace: request.names[0], command: request.names[1] };
  try {
    return request.read().value;
  } catch {
    return {};
  }
}

function createStepContext(
  original: ExecutionContext,
  request: IncomingRequest,
  { command, names, body }: Step,
): ExecutionContext {
  if (original.getType() === 'rpc')
    return createContext('rpc', original, [body, request.asStep(names, body)]);
  const [http, ...others] = original.getArgs<[Request, ...unknown[]]>();
  const withCommand = (url: string): string =>
    url.replace(/[^/?]+(?=\/?(\?|$))/, () => encodeURIComponent(command));
  const step = Object.assign(Object.create(http) as Request, {
    body,
    params: { ...http.params, command },
    url: withCommand(http.url),
    originalUrl: withCommand(http.originalUrl),
  });
  return createContext('http', original, [step, ...others]);
}

/** Returns what Nest injects for `REQUEST` or `CONTEXT`. */
function injectedRequestOf(context: ExecutionContext): object {
  if (context.getType() !== 'rpc') return context.switchToHttp().getRequest();
  const rpc = context.switchToRpc();
  return { ...rpc, data: rpc.getData<Body>(), context: rpc.getContext<IncomingRequest>() };
}

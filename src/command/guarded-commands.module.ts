import {
  HttpException,
  Inject,
  Module,
  UseGuards,
  UseInterceptors,
  type CanActivate,
  type DynamicModule,
  type NestInterceptor,
  type OnApplicationBootstrap,
  type Type,
} from '@nestjs/common';
import { ExternalContextCreator } from '@nestjs/core';
import { readReply } from '@metad/client';
import { MetadError, nameOf, namespaceOf, parseEnvelope } from '@metad/contract';
import { Door, type Handler } from '../transport/door.js';
import { IncomingRequest, type Failure } from '../transport/incoming-request.js';

/** What an application puts in front of commands. */
export interface CommandPipeline {
  /** Nest's guards: classes, or instances. False, or what they throw, refuses the command. */
  readonly guards?: readonly (CanActivate | Type<CanActivate>)[];
  /** Nest's interceptors: they see the command before it is routed, and its reply. */
  readonly interceptors?: readonly (NestInterceptor | Type<NestInterceptor>)[];
}

/** What `switchToRpc().getContext()` gives them, beside the command that `getData()` gives. */
export interface CommandContext {
  readonly namespace: string;
  readonly command: string;
  readonly via: 'nats' | 'http';
  /** Who was proved to have sent it. */
  readonly provedBy: string | null;
}

const COMMANDS = Symbol('guarded commands');
type Callback = (...parts: unknown[]) => unknown;
type Pass = (request: object, context: CommandContext, next: () => unknown) => Promise<unknown>;

/**
 * Puts Nest's pipeline in front of commands, where an application has given parts of it; without
 * any, this module is not there, and commands go straight to their handler (docs/adr/0029).
 */
@Module({})
export class GuardedCommandsModule implements OnApplicationBootstrap {
  constructor(
    @Inject(Door) private readonly door: Door,
    @Inject(COMMANDS) private readonly commands: { readonly pass: Pass },
    @Inject(ExternalContextCreator) private readonly contexts: ExternalContextCreator,
  ) {}

  static forRoot({ guards = [], interceptors = [] }: CommandPipeline): DynamicModule {
    @UseGuards(...guards)
    @UseInterceptors(...interceptors)
    class Commands {
      pass(_request: object, _context: CommandContext, next: () => unknown): unknown {
        return next();
      }
    }
    const providers = [Commands, { provide: COMMANDS, useExisting: Commands }];
    return { module: GuardedCommandsModule, providers };
  }

  onApplicationBootstrap(): void {
    const { commands, contexts, door } = this;
    const parts = { guards: true, interceptors: true, filters: false };
    const pass = contexts.create(
      commands,
      commands.pass as Callback,
      'pass',
      undefined,
      undefined,
      undefined,
      undefined,
      parts,
      'rpc',
    ) as Pass;
    for (const area of ['command', 'leader.command'] as const) {
      door.guard(area, (handler) => this.guarded(handler, pass, area === 'command'));
    }
  }

  /** `isNamed`: the subject or path names namespace and command; else the body does. */
  private guarded(handler: Handler, pass: Pass, isNamed: boolean): Handler {
    return (incoming) =>
      incoming.answer(({ value, body }) => {
        const { names, via, provedBy } = incoming;
        const [namespace = null, command = null] = isNamed ? names : [];
        const context = {
          namespace: namespaceOf(namespace, value['namespace']),
          command: nameOf('command', command, value['command']),
          via,
          provedBy,
        };
        const next = (): Promise<unknown> => {
          const passed = new PassedRequest(this.door, incoming, body);
          handler(passed);
          return passed.answered;
        };
        return pass(parseEnvelope(value), context, next).catch((error: unknown) => {
          throw error instanceof HttpException ? refusal(error) : error;
        });
      });
  }
}

/** Guards refuse with the exceptions of Nest. */
const refusal = (error: HttpException): MetadError =>
  new MetadError(error.getStatus() === 401 ? 'UNAUTHENTICATED' : 'FORBIDDEN', error.message);

/** A request behind the pipeline: its answer goes back through the interceptors. */
class PassedRequest extends IncomingRequest {
  readonly via: IncomingRequest['via'];
  private settle: (answer: unknown) => void = () => undefined;
  /** Rejects with the error that was answered. */
  readonly answered = new Promise<unknown>((resolve) => (this.settle = resolve));

  constructor(
    door: Door,
    private readonly incoming: IncomingRequest,
    body: Uint8Array,
  ) {
    super(door, incoming, body);
    this.via = incoming.via;
  }

  header(name: string): string {
    return this.incoming.header(name);
  }

  protected send(payload: string | Uint8Array, _failure: Failure | null): void {
    const reply = readReply(Buffer.from(payload));
    this.settle(reply instanceof MetadError ? Promise.reject(reply) : reply);
  }
}

import { Injectable } from '@nestjs/common';
import { readWith, unknownName } from '@metad/contract';
import { invariant } from '@metad/foundation';
import { asMetadError } from '../transport/incoming-request.js';
import { operationsOf, type AdminOperation } from './admin-operation.js';

/** Who asked for an act, as far as it is known. */
export interface ActCaller {
  /** `node`: another node, as its part of an act that was asked of that one. */
  readonly via: 'nats' | 'http' | 'node';
  /** What the caller calls itself. */
  readonly actor: string | null;
  /** Who it was proved to be. */
  readonly provedBy: string | null;
}

export interface AdministrativeAct extends ActCaller {
  readonly noun: string;
  readonly verb: string;
  readonly body: unknown;
  /** `done`, or the code of the error. */
  readonly outcome: string;
  /** What the error said. */
  readonly reason?: string;
}

const NOBODY: ActCaller = { via: 'nats', actor: null, provedBy: null };

/** Validates, runs and audits administrative operations. `AdminOperationExplorer` registers them. */
@Injectable()
export class AdminRouter {
  private readonly operations = new Map<string, AdminOperation>();
  private listener: (act: AdministrativeAct) => void = () => undefined;

  /**
   * `listener` hears of every act that changes something, once it is done or refused. Where a node
   * asks another one to do its part, only the first tells: it knows who asked.
   */
  onAct(listener: (act: AdministrativeAct) => void): void {
    this.listener = listener;
  }

  /** Registers the methods of `provider` that have `@ReadOperation` or `@ChangeOperation`. */
  register(provider: object): void {
    for (const operation of operationsOf(provider)) {
      const { name } = operation;
      invariant(!this.operations.has(name), `the operation ${name} is registered only once`);
      this.operations.set(name, operation);
    }
  }

  /** For acts that another node carries out: this one knows better who asked. */
  report(act: AdministrativeAct): void {
    this.listener(act);
  }

  /** Names of all operations, sorted: `partition.describe`. */
  names(): string[] {
    return [...this.operations.keys()].sort();
  }

  /** Whether a reader may have it: it is known, changes nothing and tells no operator's secret. */
  onlyReads(noun: string, verb: string): boolean {
    const found = this.operations.get(`${noun}.${verb}`);
    return found !== undefined && !found.changes && !found.isPrivate;
  }

  /** Throws UNKNOWN_COMMAND, INVALID_ARGUMENT, or what the operation itself throws. */
  async execute(
    noun: string,
    verb: string,
    body: unknown,
    caller: ActCaller = NOBODY,
  ): Promise<unknown> {
    const found = this.operations.get(`${noun}.${verb}`);
    if (!found) throw unknownName('UNKNOWN_COMMAND', `${noun}.${verb}`, this.operations.keys());
    if (!found.changes || caller.via === 'node') return perform(found, body, caller);
    const act = { ...caller, noun, verb, body };
    try {
      const result = await perform(found, body, caller);
      this.listener({ ...act, outcome: 'done' });
      return result;
    } catch (error) {
      const { code, message } = asMetadError(error);
      this.listener({ ...act, outcome: code, reason: message });
      throw error;
    }
  }
}

const perform = async (
  operation: AdminOperation,
  body: unknown,
  caller: ActCaller,
): Promise<unknown> => operation.handle(readWith(operation.schema, body), caller);

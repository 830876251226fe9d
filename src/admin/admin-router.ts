import { readWith, unknownName } from '@metad/contract';
import { invariant } from '@metad/foundation';
import { z } from 'zod';
import { asMetadError } from '../transport/incoming-request.js';

/** One administrative act: `metad.v1.admin.<node>.<noun>.<verb>`, body checked by `schema`. */
export interface AdminVerb {
  readonly schema: z.ZodType;
  /** True if the act changes something: it is then written to the audit table and the logger. */
  readonly changes: boolean;
  /** What it tells is for operators only, although it changes nothing. */
  readonly isPrivate?: boolean;
  /** Gets what the schema has read. */
  handle(body: never, caller: ActCaller): unknown;
}

/** An act that tells something. */
export const reads = <Body>(
  schema: z.ZodType<Body>,
  handle: (body: Body) => unknown,
): AdminVerb => ({ schema, handle, changes: false });

/** An act that does something. */
export const changes = <Body>(
  schema: z.ZodType<Body>,
  handle: (body: Body, caller: ActCaller) => unknown,
): AdminVerb => ({ schema, handle, changes: true });

/** The body of an act that needs none. */
export const NOTHING = z.strictObject({});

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

/** Finds the verb for a subject. Each stage of the service registers its own verbs at start. */
export class AdminRouter {
  private readonly verbs = new Map<string, AdminVerb>();
  private listener: (act: AdministrativeAct) => void = () => undefined;

  /**
   * `listener` hears of every act that changes something, once it is done or refused. Where a node
   * asks another one to do its part, only the first tells: it knows who asked.
   */
  onAct(listener: (act: AdministrativeAct) => void): void {
    this.listener = listener;
  }

  /** The acts of one noun, by verb. */
  register(noun: string, verbs: Readonly<Record<string, AdminVerb>>): void {
    for (const [verb, act] of Object.entries(verbs)) {
      const key = `${noun}.${verb}`;
      invariant(!this.verbs.has(key), 'an administrative verb is registered once');
      this.verbs.set(key, act);
    }
  }

  /** For acts that another node carries out: this one knows better who asked. */
  report(act: AdministrativeAct): void {
    this.listener(act);
  }

  /** Names of all verbs, sorted: `partition.describe`. */
  names(): string[] {
    return [...this.verbs.keys()].sort();
  }

  /** Whether a reader may have it: it is known, changes nothing and tells no operator's secret. */
  onlyReads(noun: string, verb: string): boolean {
    const found = this.verbs.get(`${noun}.${verb}`);
    return found !== undefined && !found.changes && found.isPrivate !== true;
  }

  /** Throws UNKNOWN_COMMAND, INVALID_ARGUMENT, or what the verb itself throws. */
  async execute(
    noun: string,
    verb: string,
    body: unknown,
    caller: ActCaller = NOBODY,
  ): Promise<unknown> {
    const found = this.verbs.get(`${noun}.${verb}`);
    if (!found) throw unknownName('UNKNOWN_COMMAND', `${noun}.${verb}`, this.verbs.keys());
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

const perform = async (act: AdminVerb, body: unknown, caller: ActCaller): Promise<unknown> =>
  act.handle(readWith(act.schema, body) as never, caller);

import { MetadError, type AdminReply } from '@metad/contract';
import { nodeReportSchema } from '@metad/contract/node-report';
import type { AdminRequester } from '@metad/diagnosis/health/findings.js';
import { CliTimeoutError, NoRespondersError, NotPermitted } from '@metad/terminal/errors.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { omitPrivateTexts } from './report-texts.js';

/** A request whose reply the report lacks. */
export interface MissingReply {
  readonly node: string;
  readonly operation: string;
  /** The body of the request, if it has one. */
  readonly body?: object;
  readonly cause: string;
}

/**
 * Sends the requests of `metactl cluster report`. It removes the private texts from every reply and
 * error, so nothing that is derived from them, such as the findings of the health check, can quote one.
 * It sends each request once, and lists those that have failed.
 */
export class ReportRequester implements AdminRequester {
  readonly missing: MissingReply[] = [];
  private readonly replies = new Map<string, Promise<unknown>>();

  constructor(private readonly session: Pick<MetactlSession, 'admin'>) {}

  admin<Noun extends string, Verb extends string>(
    node: string,
    noun: Noun,
    verb: Verb,
    body?: object,
  ): Promise<AdminReply<`${Noun}.${Verb}`>> {
    const key = JSON.stringify([node, noun, verb, body]);
    const reply = this.replies.get(key) ?? this.send(node, noun, verb, body);
    this.replies.set(key, reply);
    return reply as Promise<AdminReply<`${Noun}.${Verb}`>>;
  }

  /** Returns null if the request fails. */
  adminOrNull<Noun extends string, Verb extends string>(
    node: string,
    noun: Noun,
    verb: Verb,
    body?: object,
  ): Promise<AdminReply<`${Noun}.${Verb}`> | null> {
    return this.admin(node, noun, verb, body).catch(() => null);
  }

  private async send(node: string, noun: string, verb: string, body?: object): Promise<unknown> {
    const operation = `${noun}.${verb}`;
    try {
      const reply = await this.session.admin(node, noun, verb, body);
      const whole = operation === 'node.report' ? nodeReportSchema.parse(reply) : reply;
      return omitPrivateTexts(operation, whole);
    } catch (error) {
      const cause = describeRequestFailure(error);
      this.missing.push({ node, operation, ...(body && { body }), cause });
      throw error instanceof MetadError ? new MetadError(error.code, cause) : new Error(cause);
    }
  }
}

/** Says why a request has failed, without the node's message. */
export function describeRequestFailure(error: unknown): string {
  if (error instanceof NoRespondersError) return 'not reachable';
  if (error instanceof CliTimeoutError) return 'no reply in time';
  if (error instanceof NotPermitted) return 'the broker does not permit this login to ask';
  if (!(error instanceof MetadError)) return 'the reply could not be read';
  if (error.code === 'UNKNOWN_COMMAND') return "the node's release lacks the operation";
  const { rule } = error.details;
  return typeof rule === 'string' ? `${error.code} (${rule})` : error.code;
}

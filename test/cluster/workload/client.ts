import { connect } from '@nats-io/transport-node';
import type { Msg, NatsConnection } from '@nats-io/transport-node';
import { parseLogPosition } from '@metad/contract';
import type { ErrorBody, RecordBody } from '@metad/contract';
import type { Random } from '@metad/foundation';
import type { Json } from '../check/json.js';
import type { RecordInput, RecordOutput } from '../check/record-model.js';
import { internalFault } from './history.js';
import type { RecordedOperation } from './history.js';
import { KINDS, namespace, subjects } from './subject.js';
import type { WorkloadRecord } from './subject.js';

/** Error codes decided when a log entry is applied. Other definite errors occur before the log. */
const DECIDED = new Set([
  'VERSION_CONFLICT',
  'PRECONDITION_FAILED',
  'ALREADY_OWNED',
  'RULE_VIOLATED',
  'NOT_FOUND',
]);

/** One attempt in this many uses a very short timeout, so that its retry races with it. */
const impatientOneIn = 12;
const impatientMs = 5;

export const drawTimeoutMs = (random: Random, usualMs: number): number =>
  random.below(impatientOneIn) === 0 ? impatientMs : usualMs;

/** The result of one attempt to send an operation. */
export type Attempt =
  | { readonly kind: 'answer'; readonly output: RecordOutput; readonly index: number | null }
  | Unanswered;

/** The result of one attempt to send any request. A rejection by a rule counts as an answer. */
export type RawAttempt = { readonly kind: 'answer'; readonly body: ReplyBody } | Unanswered;

type ReplyBody = Partial<ErrorBody> & Json;

type Unanswered =
  /** The request was rejected before it could reach the log. */
  | { readonly kind: 'refusedAtTheDoor'; readonly code: string }
  | { readonly kind: 'lost'; readonly code: string };

/** Whether a request is sent directly to the partition leader or to any node. */
export type RequestTarget = 'leader' | 'anyNode';

/**
 * A client connected to one broker, which uses the public NATS protocol without the client library.
 */
export class WorkloadClient {
  private constructor(private readonly connection: NatsConnection) {}

  static async connect(url: string, name: string): Promise<WorkloadClient> {
    const connection = await connect({
      servers: url,
      name,
      maxReconnectAttempts: -1,
      reconnectTimeWait: 200,
      ignoreClusterUpdates: true,
    });
    return new WorkloadClient(connection);
  }

  async attempt(
    subject: WorkloadRecord,
    input: RecordInput,
    door: RequestTarget,
    timeoutMs: number,
  ): Promise<Attempt> {
    const { to, body } =
      input.kind === 'read' ? readOf(subject, door) : sendOf(subject, input, door);
    const attempt = await this.request(to, body, timeoutMs);
    return attempt.kind === 'answer' ? understand(attempt.body, subject, input) : attempt;
  }

  async request(to: string, body: object, timeoutMs: number): Promise<RawAttempt> {
    let message: Msg;
    try {
      message = await this.connection.request(to, JSON.stringify(body), { timeout: timeoutMs });
    } catch (error) {
      return withoutAnswer(error);
    }
    return classify(message.json());
  }

  async close(): Promise<void> {
    await this.connection.close();
  }
}

function withoutAnswer(error: unknown): Unanswered {
  const name = error instanceof Error ? `${error.name} ${error.message}` : String(error);
  // The broker reported that the subject has no subscribers, so no node received the request.
  if (/no responders/i.test(name)) return { kind: 'refusedAtTheDoor', code: 'no responders' };
  return { kind: 'lost', code: 'timeout' };
}

function readOf(
  { kind, names, partition }: WorkloadRecord,
  door: RequestTarget,
): { to: string; body: object } {
  const query = KINDS[kind].query ?? '';
  const body = { params: names, consistency: 'linearizable' };
  if (door === 'anyNode') return { to: subjects.query(namespace, query), body };
  return { to: subjects.leaderQuery(partition), body: { ...body, namespace, query } };
}

function sendOf(
  { partition }: WorkloadRecord,
  { commandId, command, data, expect }: Extract<RecordInput, { kind: 'command' }>,
  door: RequestTarget,
): { to: string; body: object } {
  const body = { commandId, data, ...(expect ? { expect } : {}) };
  if (door === 'anyNode') return { to: subjects.command(namespace, command), body };
  return { to: subjects.leaderCommand(partition), body: { ...body, namespace, command } };
}

function classify(body: ReplyBody): RawAttempt {
  if (!body.error) return { kind: 'answer', body };
  const { code, definite, message } = body.error;
  if (message.startsWith(internalFault)) return { kind: 'lost', code: internalFault };
  if (!definite) return { kind: 'lost', code };
  return DECIDED.has(code) ? { kind: 'answer', body } : { kind: 'refusedAtTheDoor', code };
}

function understand(body: ReplyBody, subject: WorkloadRecord, input: RecordInput): Attempt {
  if (body.error) return refusal(body.error, input);
  if (input.kind === 'read') {
    const record = (body['item'] ?? null) as RecordBody | null;
    return { kind: 'answer', output: { kind: 'read', record: seen(record, subject) }, index: null };
  }
  const outcome = body['outcome'] as 'applied' | 'noop' | 'duplicate';
  const output: RecordOutput = {
    kind: 'accepted',
    outcome,
    version: Number(body['version']),
    fence: typeof body['fence'] === 'number' ? body['fence'] : null,
  };
  return { kind: 'answer', output, index: indexOf(body['position']) };
}

function refusal({ code, details }: ErrorBody['error'], input: RecordInput): Attempt {
  if (input.kind === 'read' && code === 'NOT_FOUND') {
    return { kind: 'answer', output: { kind: 'read', record: null }, index: null };
  }
  if (input.kind === 'read') return { kind: 'refusedAtTheDoor', code };
  const index = indexOf(details['position']);
  return { kind: 'answer', output: { kind: 'refused', code }, index };
}

function indexOf(position: unknown): number | null {
  const [index = null] =
    typeof position === 'string' ? parseLogPosition(position).indexes.values() : [];
  return index;
}

function seen(record: RecordBody | null, { kind }: WorkloadRecord) {
  if (record === null) return null;
  const { data, owner, version, fence = null } = record;
  const known = { ...data, ...(owner !== undefined && { owner }) } as Record<string, unknown>;
  const fields = KINDS[kind].fields.filter((name) => known[name] !== undefined);
  return { value: Object.fromEntries(fields.map((name) => [name, known[name]])), version, fence };
}

/**
 * Derives an operation's status. It is `failed` only if every attempt was rejected before the log.
 */
export function statusOf(attempts: readonly Pick<Attempt, 'kind'>[]): RecordedOperation['status'] {
  const last = attempts[attempts.length - 1];
  if (last?.kind === 'answer') return 'answered';
  return attempts.every(({ kind }) => kind === 'refusedAtTheDoor') ? 'failed' : 'unknown';
}

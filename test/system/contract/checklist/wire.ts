import { randomUUID } from 'node:crypto';
import type { NatsConnection } from '@nats-io/transport-node';
import { patienceMs } from '../../../fixtures/eventually.js';
import { retryUntilFinalReply } from '../../../fixtures/cluster/replies.js';
import { CONSISTENCIES, ERRORS, EXPECTATIONS } from './contract-names.js';
import type { Ledger } from './ledger.js';

export type Fields = Readonly<Record<string, unknown>>;
/** A successful reply, or an error that has already been checked against the contract. */
export type Answer =
  | { readonly reply: Fields; readonly error: null }
  | { readonly reply: null; readonly error: WireError };

export interface WireError {
  readonly code: string;
  readonly status: number;
  readonly message: string;
  readonly definite: boolean;
  readonly retryable: boolean;
  readonly details: Fields;
}

const ERROR_FIELDS = ['code', 'definite', 'details', 'message', 'retryable', 'status'];

const ROUTES: Readonly<Record<string, string>> = {
  cmd: 'commands',
  query: 'queries',
  admin: 'admin',
};

/** Returns the HTTP route that takes the same bodies as a subject, or null if there is none. */
export function routeOf(subject: string): string | null {
  const [type = '', ...names] = subject.split('.');
  return ROUTES[type] === undefined ? null : [ROUTES[type], ...names].join('/');
}

/**
 * Sends raw NATS requests. Checks every error against the contract's definition of its code, and
 * records the names that each reply exercised in the ledger.
 */
export class Wire {
  constructor(
    readonly nats: NatsConnection,
    readonly prefix: string,
    readonly ledger: Ledger,
  ) {}

  /** Sends one request without retrying, so the result may be a retryable error. */
  async askOnce(subject: string, body: Fields): Promise<Answer> {
    const payload = JSON.stringify(body);
    const options = { timeout: patienceMs };
    const message = await this.nats.request(`${this.prefix}.${subject}`, payload, options);
    const status = message.headers?.get('Nats-Service-Error-Code') ?? '';
    const text = message.headers?.get('Nats-Service-Error') ?? '';
    const [route, reply] = [routeOf(subject), message.json<Fields>()];
    if (route !== null) this.ledger.exchanges.push({ route, request: body, reply });
    const answer = this.read(reply);
    const { error } = answer;
    const said = error === null ? ['', ''] : [String(error.status), error.code];
    if (status !== said[0] || text.split(':', 1)[0] !== said[1]) {
      throw new Error(`the headers say ${status} ${text}, the body ${said.join(' ')}`);
    }
    return answer;
  }

  /** Sends a request, and retries while it fails with a transient error. */
  async ask(subject: string, body: Fields): Promise<Answer> {
    const attempt = async (): Promise<Fields> => {
      const { reply, error } = await this.askOnce(subject, body);
      return error === null ? reply : { error };
    };
    const last = await retryUntilFinalReply(subject, attempt, body);
    const { error } = last as { readonly error?: WireError };
    return error === undefined ? { reply: last, error: null } : { reply: null, error };
  }

  /** Parses a reply body. Throws if it is an error that does not match the contract. */
  read(body: Fields): Answer {
    if (body['error'] === undefined) return { reply: body, error: null };
    const error = body['error'] as WireError;
    const expected = ERRORS[error.code];
    const fields = Object.keys(error).sort().join(' ');
    const isRight =
      expected !== undefined &&
      Object.keys(body).length === 1 &&
      fields === ERROR_FIELDS.join(' ') &&
      error.status === expected.status &&
      error.retryable === expected.retryable &&
      error.definite === (error.code !== 'OUTCOME_UNKNOWN') &&
      error.message !== '' &&
      expected.details.every((name) => error.details[name] !== undefined);
    if (!isRight) throw new Error(`not what the contract says: ${JSON.stringify(body)}`);
    this.ledger.note('error', error.code);
    return { reply: null, error };
  }

  /** Sends a command. The envelope needs only `data`; the command id defaults to a new one. */
  async command(name: string, envelope: Fields & { data: Fields }, namespace = 'prod') {
    const body: Fields = { commandId: randomUUID(), ...envelope };
    const answer = await this.ask(`cmd.${namespace}.${name}`, body);
    this.noteCommand(name, body, answer);
    return answer;
  }

  /** Like `command`, but returns the reply and throws if the command was rejected. */
  async done(name: string, data: Fields, more: Fields = {}, namespace = 'prod'): Promise<Fields> {
    return replyOf(await this.command(name, { data, ...more }, namespace));
  }

  async query(name: string, request: Fields, namespace = 'prod'): Promise<Answer> {
    const answer = await this.ask(`query.${namespace}.${name}`, request);
    if (answer.reply !== null) this.noteQuery(name, request, answer.reply);
    return answer;
  }

  /** Fetches every page of a list and returns all items. */
  async list(name: string, params: Fields, namespace: string, more: Fields): Promise<Fields[]> {
    const items: Fields[] = [];
    let cursor: unknown;
    do {
      const page = { params, ...more, ...(cursor !== undefined && { cursor }) };
      const reply = replyOf(await this.query(name, page, namespace));
      items.push(...(reply['items'] as Fields[]));
      ({ cursor } = reply);
    } while (cursor !== undefined);
    return items;
  }

  async admin(node: string, act: string, body: Fields = {}): Promise<Fields> {
    const reply = replyOf(await this.ask(`admin.${node}.${act}`, body));
    this.ledger.note('admin', act);
    return reply;
  }

  private noteCommand(name: string, body: Fields, { reply }: Answer): void {
    const { ledger } = this;
    if (reply === null) return;
    ledger.note('command', name);
    ledger.note(`command ${name}`, ...Object.keys(body['data'] as Fields));
    ledger.note('command field', ...Object.keys(body));
    ledger.note('outcome', String(reply['outcome']));
    ledger.note('meta', ...Object.keys(body['meta'] ?? {}));
    const expected = Object.keys(body['expect'] ?? {});
    const known: readonly string[] = EXPECTATIONS;
    ledger.note('expect', ...expected.map((each) => (known.includes(each) ? each : 'named field')));
  }

  private noteQuery(name: string, request: Fields, reply: Fields): void {
    const { ledger } = this;
    const params = (request['params'] ?? {}) as Fields;
    const shape = SHAPES[name] ?? (Array.isArray(reply['items']) ? 'list' : 'look-up');
    mustBeReply(name, reply);
    ledger.note('query', name);
    ledger.note(`query ${name}`, ...Object.keys(params));
    const absent = OPTIONAL.filter((each) => params[each] === undefined);
    ledger.note(`query ${name} without`, ...absent);
    ledger.note('query field', ...Object.keys(request));
    const consistency = CONSISTENCIES.find((each) => each === request['consistency']);
    if (consistency !== undefined) ledger.note(`a ${shape} as`, consistency);
  }
}

const SHAPES: Readonly<Record<string, string>> = { GetAsOf: 'row', GetCommandOutcome: 'outcome' };
const OPTIONAL = [
  'cell',
  'node',
  'tier',
  'label',
  'tenantId',
  'owner',
  'type',
  'zone',
  'tag',
  'host',
  'path',
  'headers',
  'from',
  'to',
  'kind',
  'id',
  'actor',
  'where',
  'order',
  'newestFirst',
];

/** Throws unless the reply is exactly `{ "items"|"item", "position", "lagMs", "cursor"?, "mayBeTorn"? }`. */
function mustBeReply(name: string, reply: Fields): void {
  const { item, items, position, lagMs, cursor, mayBeTorn, ...others } = reply;
  const isRight =
    (item === undefined) !== (items === undefined) &&
    /^m1\.[^.]+\.\d+\.\d+(,\d+\.\d+)*$/.test(String(position)) &&
    typeof lagMs === 'number' &&
    (cursor === undefined || (typeof cursor === 'string' && items !== undefined)) &&
    (mayBeTorn === undefined || (mayBeTorn === true && items !== undefined)) &&
    Object.keys(others).length === 0;
  if (!isRight)
    throw new Error(`${name} is not answered as it should be: ${JSON.stringify(reply)}`);
}

export function replyOf(answer: Answer): Fields {
  if (answer.error === null) return answer.reply;
  throw new Error(`${answer.error.code}: ${answer.error.message}`);
}

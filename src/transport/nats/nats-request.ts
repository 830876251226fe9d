import { invalidField, LIMITS, listElements, MetadError } from '@metad/contract';
import type { Msg, Payload } from '@nats-io/transport-node';
import type { Door, Handler } from '../door.js';
import { IncomingRequest, type Address, type Failure } from '../incoming-request.js';
import { listReply } from '../list-reply.js';
import type { EndpointStatistics } from './endpoint-statistics.js';

/** What the messages of one subscription have in common. */
export interface Endpoint {
  readonly door: Door;
  readonly handle: Handler;
  readonly addressOf: (subject: string) => Address;
  /** When it began to listen, on the `performance.now()` clock. */
  readonly since: number;
  /** Clients alone ask here, and about the namespace that is the first name. */
  readonly isClients: boolean;
  /** A message may hold a list of requests. */
  readonly takesLists: boolean;
  readonly statistics: EndpointStatistics;
  /**
   * When the messages arrived that have no answer yet, the oldest first. Not the messages: a Set's
   * discarded tables keep their members alive until the next full garbage collection.
   */
  readonly unanswered: Set<{ readonly at: number }>;
  /** Does not throw: the node may be applying an entry when it answers. */
  readonly publish: (reply: string, payload: Payload, failure: Failure | null) => void;
}

/** A message with one request. */
export class NatsRequest extends IncomingRequest {
  readonly via = 'nats';
  private readonly arrival = { at: performance.now() };

  constructor(
    private readonly endpoint: Endpoint,
    private readonly message: Msg,
  ) {
    super(endpoint.door, endpoint.addressOf(message.subject), message.data);
    endpoint.statistics.inFlight += 1;
    endpoint.unanswered.add(this.arrival);
  }

  header(name: string): string {
    return headerOf(this.message, name);
  }

  protected send(payload: Payload, failure: Failure | null): void {
    const { endpoint, message } = this;
    endpoint.unanswered.delete(this.arrival);
    endpoint.statistics.ended(this.arrival.at, failure?.text ?? null);
    endpoint.publish(message.reply ?? '', payload, failure);
  }
}

/** Has each request of a message with a list answered, as if it had come alone. */
export function takeList(endpoint: Endpoint, message: Msg): void {
  const bodies = listElements(message.data, LIMITS.listRequestsMax);
  const fault = bodies === null ? noList() : faultOfLength(bodies.length);
  if (bodies === null || fault !== null) {
    new NatsRequest(endpoint, message).refuse(fault);
    return;
  }
  if (bodies.length === 0) {
    // Somebody misses answers: a leader that is gone, or stands still, may have the requests.
    const now = performance.now();
    const [oldest = { at: now }] = endpoint.unanswered;
    const listensForMs = Math.round(now - endpoint.since);
    const oldestMs = Math.round(now - oldest.at);
    const answer = JSON.stringify({ listensForMs, oldestMs });
    endpoint.publish(message.reply ?? '', answer, null);
    return;
  }
  const list = new RequestList(endpoint, message, bodies.length);
  for (let place = 0; place < bodies.length; place += 1) {
    endpoint.handle(new ListedRequest(list, bodies[place] as Uint8Array, place));
  }
}

const limit = 'listRequestsMax';
const max = LIMITS.listRequestsMax;

const noList = (): MetadError =>
  invalidField('', `must be a JSON list of at most ${max} requests (${limit})`);

function faultOfLength(length: number): MetadError | null {
  if (length <= max) return null;
  return new MetadError('TOO_LARGE', `the list is longer than ${limit}, ${max}`, { limit, max });
}

/** The requests of one message. Their answers leave in one, in the same order. */
class RequestList {
  readonly address: Address;
  private readonly arrival = { at: performance.now() };
  private readonly answers: string[] = [];

  constructor(
    readonly endpoint: Endpoint,
    readonly message: Msg,
    /** Requests that have no answer yet. */
    private open: number,
  ) {
    this.address = endpoint.addressOf(message.subject);
    endpoint.statistics.inFlight += open;
    endpoint.unanswered.add(this.arrival);
  }

  answer(place: number, text: string, failure: Failure | null): void {
    const { endpoint, message, answers } = this;
    endpoint.statistics.ended(this.arrival.at, failure?.text ?? null);
    answers[place] = text;
    this.open -= 1;
    if (this.open > 0) return;
    endpoint.unanswered.delete(this.arrival);
    endpoint.publish(message.reply ?? '', listReply(answers), null);
  }
}

class ListedRequest extends IncomingRequest {
  readonly via = 'nats';

  constructor(
    private readonly list: RequestList,
    data: Uint8Array,
    private readonly place: number,
  ) {
    super(list.endpoint.door, list.address, data);
  }

  header(name: string): string {
    return headerOf(this.list.message, name);
  }

  protected send(payload: Payload, failure: Failure | null): void {
    const text = typeof payload === 'string' ? payload : Buffer.from(payload).toString();
    this.list.answer(this.place, text, failure);
  }
}

const headerOf = ({ headers }: Msg, name: string): string => headers?.get(name) ?? '';

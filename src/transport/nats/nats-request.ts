import {
  invalidFieldError,
  DEFAULT_API_LIMITS,
  ERROR_CODES,
  splitJsonArray,
  MetadError,
} from '@metad/contract';
import {
  isKeysRequest,
  resolveRequestNamespace,
  encodeJson,
  PreEncodedJsonReply,
} from '@metad/contract/requests';
import type { Msg } from '@nats-io/transport-node';
import {
  IncomingRequest,
  type RequestRouteAndCaller,
  type NodeRequestHandlingSettings,
} from '../incoming-request.js';
import { encodeBatchReply, shortenCommandReply, shortenError } from '../list-reply.js';
import { fitsInto } from './broker-limits.js';
import type { EndpointStatistics } from './endpoint-statistics.js';
import { containsRenewal, listContainsRenewal } from './renewal-messages.js';

/** The error of a reply, as it appears in the NATS service error headers. */
export interface ReplyError {
  /** Printable ASCII and spaces. */
  readonly text: string;
  readonly status: number;
}

/** The settings and state that all messages of one NATS subscription share. */
export interface NatsEndpoint {
  readonly settings: NodeRequestHandlingSettings;
  /** Passes a request to its controller and answers it. Never throws. */
  readonly handle: (request: NatsRequest) => void;
  readonly addressOf: (subject: string) => RequestRouteAndCaller;
  /** When the subscription was opened, on the `performance.now()` clock. */
  readonly since: number;
  /**
   * True if this subscription receives requests from clients and not from peer nodes. The subject
   * of such a request names a namespace.
   */
  readonly isForClients: boolean;
  /** True if a message may hold a list of requests. */
  readonly takesLists: boolean;
  /** True if the requests change no stored data, so that an error may replace their replies. */
  readonly isReadOnly: boolean;
  /** True if another node may have received the same requests, and may act on them. */
  readonly mayHaveCopies?: boolean;
  /** Returns the broker's current size limit for a message. */
  readonly payloadBytesMax: () => number;
  readonly statistics: EndpointStatistics;
  /**
   * Arrival times of the unanswered NATS messages, oldest first. Only the times are stored: a `Set`
   * of the messages would keep them in memory until the next full garbage collection, even after
   * their removal.
   */
  readonly unanswered: Set<{ readonly at: number }>;
  /** Sends a reply. Never throws. */
  readonly publish: (replyTo: string, payload: string, failure: ReplyError | null) => void;
}

/** Sends the encoded answer to one request. */
type Send = (payload: string, failure: ReplyError | null) => void;

const failureCharsMax = 200;
/** Upper bound on the size of the headers of an error reply. They count towards `max_payload`. */
const failureHeaderBytesMax = failureCharsMax + 100;

/** A request that arrived over NATS, alone in a message or as an element of a list. */
export class NatsRequest extends IncomingRequest {
  readonly via = 'nats';

  constructor(
    private readonly endpoint: NatsEndpoint,
    address: RequestRouteAndCaller,
    data: Uint8Array,
    private readonly message: Msg,
    private readonly send: Send,
    override readonly isBatched = false,
    private readonly onParked?: () => void,
  ) {
    super(endpoint.settings, address, data);
  }

  override get mayHaveCopies(): boolean {
    return this.endpoint.mayHaveCopies === true;
  }

  get asksForKeys(): boolean {
    return isKeysRequest(this.message.data);
  }

  override get replySubject(): string {
    return this.message.reply ?? '';
  }

  override travelsWithRenewal(): boolean {
    const { message, names } = this;
    return this.isBatched ? listContainsRenewal(message) : containsRenewal(message, names[1]);
  }

  /** Returns the namespace in the subject or the body, or null if the request has no valid one. */
  findNamespace(): string | null {
    try {
      return this.endpoint.isForClients
        ? resolveRequestNamespace(this.names[0] ?? '', undefined)
        : resolveRequestNamespace(null, this.read().value['namespace']);
    } catch {
      return null;
    }
  }

  header(name: string): string {
    return this.message.headers?.get(name) ?? '';
  }

  override markParked(): void {
    this.onParked?.();
  }

  /** Sends the controller's return value as the reply to this request. */
  reply(value: unknown): void {
    let payload: string;
    try {
      payload = encodeJson(this.formatReply(value));
      if (!this.fits(payload, 0)) payload = this.encodeShortened(value, payload);
    } catch (error) {
      return this.reject(error);
    }
    this.send(payload, null);
  }

  /** Sends an error reply to this request. */
  reject(exception: unknown): void {
    const isUncertain = this.mayHaveCopies && isTemporaryRefusal(exception);
    const { error, body: whole } = this.formatError(
      isUncertain ? copiedError(exception) : exception,
    );
    const fits = this.fits(whole, failureHeaderBytesMax);
    const body = fits ? whole : this.formatError(shortenError(error)).body;
    // The error text is sent in a NATS header, so replace everything but printable ASCII with
    // spaces.
    const text = `${error.code}: ${error.message}`.replace(/[^\x21-\x7e]+/g, ' ');
    this.send(body, { text: text.slice(0, failureCharsMax).trim(), status: error.status });
  }

  private fits(payload: string, headerBytes: number): boolean {
    return this.isBatched || fitsInto(payload, this.endpoint.payloadBytesMax() - headerBytes);
  }

  /**
   * Encodes the brief form of a reply whose `whole` text exceeds the broker's limit. Throws the
   * error to send instead if it has no such form.
   */
  private encodeShortened(value: unknown, whole: string): string {
    const { endpoint } = this;
    const brief = endpoint.isReadOnly ? null : shortenCommandReply(encodeJson(value));
    const payload = brief && encodeJson(this.formatReply(new PreEncodedJsonReply(brief)));
    if (payload !== null && this.fits(payload, 0)) return payload;
    throw replyTooLargeError(endpoint, whole, 'max_payload');
  }
}

const isTemporaryRefusal = (exception: unknown): exception is MetadError =>
  exception instanceof MetadError && ERROR_CODES[exception.code].retryable;

/** Replaces an error that would state that the request had no effect. */
const copiedError = ({ message, details }: MetadError): MetadError =>
  new MetadError(
    'OUTCOME_UNKNOWN',
    `${message}; another node may have received the request`,
    details,
  );

/**
 * Returns the error that replaces a reply which the broker cannot carry. TOO_LARGE states that the
 * request had no effect, so it is used only for requests that cannot have one.
 */
function replyTooLargeError(endpoint: NatsEndpoint, reply: string, limit: string): MetadError {
  const max = endpoint.payloadBytesMax();
  const reason = `the reply has ${Buffer.byteLength(reply)} bytes, but the broker's max_payload is ${max}`;
  return endpoint.isReadOnly
    ? new MetadError('TOO_LARGE', reason, { limit, max })
    : new MetadError('OUTCOME_UNKNOWN', `the request was handled; ${reason}`, { limit, max });
}

/**
 * Creates the request for a NATS message that holds a single request, and counts it as in flight.
 */
export function createUnbatchedNatsRequest(endpoint: NatsEndpoint, message: Msg): NatsRequest {
  const arrival = { at: performance.now() };
  endpoint.statistics.inFlight += 1;
  endpoint.unanswered.add(arrival);
  const address = endpoint.addressOf(message.subject);
  return new NatsRequest(
    endpoint,
    address,
    message.data,
    message,
    (payload, failure) => {
      endInFlight(endpoint, arrival, failure);
      endpoint.publish(message.reply ?? '', payload, failure);
    },
    false,
    () => endInFlight(endpoint, arrival, null),
  );
}

/** Stops counting a single request as in flight, unless that has happened already. */
function endInFlight(
  { unanswered, statistics }: NatsEndpoint,
  arrival: { readonly at: number },
  failure: ReplyError | null,
): void {
  if (unanswered.delete(arrival)) statistics.ended(arrival.at, failure?.text ?? null);
}

/**
 * Handles a NATS message that contains a batch of requests. Each request runs independently, and
 * the replies are sent together as one array in request order.
 */
export function handleRequestBatch(endpoint: NatsEndpoint, message: Msg): void {
  const bodies = splitJsonArray(message.data, DEFAULT_API_LIMITS.listRequestsMax);
  if (bodies === null || bodies.length > DEFAULT_API_LIMITS.listRequestsMax) {
    return createUnbatchedNatsRequest(endpoint, message).reject(listError(bodies === null));
  }
  if (bodies.length === 0) return answerProbe(endpoint, message);

  const arrival = { at: performance.now() };
  endpoint.statistics.inFlight += bodies.length;
  endpoint.unanswered.add(arrival);
  const address = endpoint.addressOf(message.subject);
  const answers: string[] = [];
  let unanswered = bodies.length;
  bodies.forEach((body, index) => {
    const send: Send = (text, failure) => {
      endpoint.statistics.ended(arrival.at, failure?.text ?? null);
      answers[index] = text;
      unanswered -= 1;
      if (unanswered > 0) return;
      endpoint.unanswered.delete(arrival);
      endpoint.publish(message.reply ?? '', encodeBatchReplyToFit(endpoint, answers), null);
    };
    endpoint.handle(new NatsRequest(endpoint, address, body, message, send, true));
  });
}

/**
 * Encodes the replies to a batch. If even their shortened forms exceed the broker's limit, returns
 * one error that applies to all of them. The client library then sends the requests again.
 */
function encodeBatchReplyToFit(endpoint: NatsEndpoint, answers: readonly string[]): string {
  const { listReplyBytesMax } = DEFAULT_API_LIMITS;
  const bytesMax = endpoint.payloadBytesMax();
  const text = encodeBatchReply(answers, Math.min(listReplyBytesMax, bytesMax));
  if (fitsInto(text, bytesMax)) return text;
  return JSON.stringify(replyTooLargeError(endpoint, text, 'listReplyBytesMax').toBody());
}

/**
 * Answers an empty request batch, which a client sends as a probe when its replies are overdue. The
 * reply gives the age of this subscription and of its oldest unanswered request. From these, the
 * client can tell whether its requests are still pending here or went to an earlier leader.
 */
function answerProbe(endpoint: NatsEndpoint, message: Msg): void {
  const now = performance.now();
  const [oldest = { at: now }] = endpoint.unanswered;
  const listensForMs = Math.round(now - endpoint.since);
  const oldestMs = Math.round(now - oldest.at);
  endpoint.publish(message.reply ?? '', JSON.stringify({ listensForMs, oldestMs }), null);
}

function listError(isMalformed: boolean): MetadError {
  const limit = 'listRequestsMax';
  const max = DEFAULT_API_LIMITS.listRequestsMax;
  return isMalformed
    ? invalidFieldError('', `must be a JSON list of at most ${max} requests (${limit})`)
    : new MetadError('TOO_LARGE', `the batch exceeds the limit of ${max} requests (${limit})`, {
        limit,
        max,
      });
}

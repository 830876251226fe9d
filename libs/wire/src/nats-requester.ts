import { splitJsonArray } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { readReply } from './reply.js';
import {
  ReplyInboxes,
  type DeniedInboxListener,
  type Inbox,
  type ReplyInboxOptions,
} from './reply-inboxes.js';
import { RequestBatcher } from './request-batcher.js';
import type { WireConnection, NatsMessageHeaders, WireMessage } from './wire-connection.js';

export type RequestOutcome =
  | { readonly kind: 'reply'; readonly message: WireMessage }
  /** The request was certainly not received: NATS reported no responders, or it was never sent. */
  | { readonly kind: 'noResponders'; readonly reason: UnsentReason }
  /** No reply arrived in time. The request may have been received. */
  | { readonly kind: 'timeout' };

/**
 * Why a request was not delivered. `full` means that this client has too many requests in flight,
 * `forbidden` that the broker denied the publish, and `tooLarge` that the request exceeds the
 * broker's `max_payload`.
 */
export type UnsentReason = 'nobody' | 'full' | 'closed' | 'disconnected' | 'forbidden' | 'tooLarge';

interface Pending {
  dueAt: number;
  /** True if the leader may keep the request in a lock's queue, if the request is sent alone. */
  readonly mayBeParked: boolean;
  /** Resolves the request's promise. Null once the request has received a reply or failed. */
  resolve: ((outcome: RequestOutcome) => void) | null;
}

interface BatchedRequest extends Pending {
  readonly payload: string;
}

/** A published message that is waiting for its reply. */
interface Sent {
  readonly subject: string;
  readonly at: number;
  /**
   * The requests that the NATS message carries. Several requests are sent as a JSON array, and the
   * reply is then a JSON array too.
   */
  readonly requests: readonly Pending[];
  /** The queue that batched the requests, or null if they were not queued. */
  readonly queue: RequestBatcher<BatchedRequest> | null;
  /**
   * True if the message was sent to a partition leader's subject. If the reply is slow, the client
   * sends a probe to that subject to check that the leader is alive.
   */
  readonly isToLeader: boolean;
  /** The inbox that stays open for the reply. Null until the message is published. */
  inbox: Inbox | null;
}

/** A request that waits for an inbox. */
interface WaitingRequest extends Pending {
  readonly subject: string;
  readonly payload: Uint8Array | string;
  readonly namespace: string;
  readonly signal: AbortSignal | undefined;
  /** After this time the request is not sent, because too little of its timeout would be left. */
  readonly sendBy: number;
}

export interface RequesterOptions extends ReplyInboxOptions {
  /** Maximum number of requests in flight. Further requests are not sent. */
  readonly pendingMax?: number;
  /** NATS headers to send with every request. */
  readonly headers?: NatsMessageHeaders;
}

const sweepMs = 50;
/** Time to wait for late replies after a subject has lost its last subscriber. */
const lastAnswersMs = 250;
/**
 * If a request to a partition leader has had no reply for this long, the client sends a probe to
 * check that the leader is alive.
 */
const probeAfterMs = 300;
/**
 * Safety margin for network delay. If the partition leader answers a liveness probe but does not
 * know an earlier request, the client treats that request as lost. The margin allows for a request
 * that took longer to arrive than the probe.
 */
const transitAllowanceMs = 100;
/**
 * A frozen former leader receives half of the requests and probes until its peers change their queue
 * group. For `forMs` after a probe has gone unanswered, the client therefore probes sooner and sends
 * several copies, of which one is likely to reach the new leader.
 */
const eagerProbing = { forMs: 2_000, afterMs: 150, copies: 4 };
const normalProbing = { afterMs: probeAfterMs, copies: 1 };
const PROBE_PAYLOAD = '[]';
const pendingMaxDefault = 16_384;

/**
 * The result of every request that times out. One object is shared to avoid allocations, because
 * many requests tend to time out together.
 */
const TIMEOUT: RequestOutcome = { kind: 'timeout' };
const unsent = (reason: UnsentReason): RequestOutcome => ({ kind: 'noResponders', reason });

/**
 * Implements NATS request-reply with wildcard reply subscriptions and a single periodic timer for
 * all timeouts. It replaces the NATS library's `request` method, which is ten times as expensive
 * because it creates a promise, a timer and a stack trace for each request.
 */
export class NatsRequester {
  private readonly inboxes: ReplyInboxes;
  private readonly sent = new Map<string, Sent>();
  private readonly queues = new Map<string, RequestBatcher<BatchedRequest>>();
  private readonly queuesToFlush: RequestBatcher<BatchedRequest>[] = [];
  /** In the order of their calls, so that busy namespaces cannot keep the inboxes to themselves. */
  private readonly waitingForInbox = new Set<WaitingRequest>();
  private isSendingWaiting = false;
  private pending = 0;
  private gone = { subject: '', at: 0 };
  /** The time of the last liveness probe, by leader subject. */
  private readonly probedAt = new Map<string, number>();
  /** The time at which a probe last went unanswered, by leader subject. */
  private readonly probeLostAt = new Map<string, number>();
  readonly pendingMax: number;
  /** The headers may have a token. */
  readonly #headers: { readonly headers?: NatsMessageHeaders };
  private sequence = 0;
  private cancelSweep: (() => void) | null = null;
  private sweepDelayMs = sweepMs;
  private closed = false;

  /** `inboxName` must be a single subject token that is unique on the broker. */
  constructor(
    private readonly connection: WireConnection,
    private readonly clock: Clock,
    inboxName: string,
    options: RequesterOptions = {},
    onInboxDenied?: DeniedInboxListener,
  ) {
    this.pendingMax = options.pendingMax ?? pendingMaxDefault;
    this.#headers = options.headers === undefined ? {} : { headers: options.headers };
    const onReply = (token: string, message: WireMessage): void => this.onReply(token, message);
    this.inboxes = new ReplyInboxes(connection, inboxName, options, onReply, onInboxDenied);
  }

  /** Number of requests that are still waiting for a reply. */
  get size(): number {
    return this.pending;
  }

  /**
   * Sends a request and resolves with the reply, a timeout or a delivery failure. The promise never
   * rejects. The timeout is accurate to 50 ms, or to 300 ms if the request may be parked in a
   * lock's queue. `namespace` selects the subject prefix on which the reply is received. A request
   * that has to wait for an inbox is not sent once `signal` is aborted.
   */
  request(
    subject: string,
    payload: Uint8Array | string,
    timeoutMs: number,
    namespace?: string,
    mayBeParked = false,
    signal?: AbortSignal,
  ): Promise<RequestOutcome> {
    if (namespace === undefined || mayBeParked || !this.mustWaitForInbox(namespace))
      return this.ask(subject, payload, timeoutMs, false, mayBeParked, namespace);
    const refusal = this.refusal();
    if (refusal !== null) return Promise.resolve(refusal);
    return new Promise((resolve) => {
      this.pending += 1;
      const now = this.clock.monotonic();
      const [sendBy, dueAt] = [now + timeoutMs / 2, now + timeoutMs];
      const request = { subject, payload, namespace, signal, sendBy, dueAt, mayBeParked, resolve };
      this.waitingForInbox.add(request);
      this.scheduleSweep(sweepMs);
    });
  }

  private mustWaitForInbox(namespace: string): boolean {
    if (this.inboxes.isHome(namespace)) return false;
    return this.waitingForInbox.size > 0 || !this.inboxes.hasRoomFor(namespace);
  }

  /** Sends the requests that wait for an inbox, up to the first one for which there is no room. */
  private sendWaiting(): void {
    // A failed publish releases its inbox, and would call this method recursively.
    if (this.waitingForInbox.size === 0 || this.isSendingWaiting) return;
    this.isSendingWaiting = true;
    const at = this.clock.monotonic();
    for (const request of this.waitingForInbox) {
      const { subject, payload, namespace, signal, sendBy } = request;
      if (at > sendBy || signal?.aborted === true) this.endWaiting(request, 'full');
      else if (this.inboxes.hasRoomFor(namespace)) {
        this.waitingForInbox.delete(request);
        const requests = [request];
        const sent = { subject, at, requests, queue: null, isToLeader: false, inbox: null };
        this.publish(subject, payload, sent, namespace);
      } else break;
    }
    this.isSendingWaiting = false;
  }

  private endWaiting(request: WaitingRequest, reason: UnsentReason): void {
    this.waitingForInbox.delete(request);
    this.end(request, unsent(reason));
  }

  /**
   * Sends a request to a partition leader's subject. The request times out early if the client
   * detects that the leader has stopped or been replaced.
   */
  askLeader(
    subject: string,
    payload: Uint8Array,
    timeoutMs: number,
    mayBeParked = false,
  ): Promise<RequestOutcome> {
    // The request must not overtake earlier ones that wait to be batched.
    this.queues.get(subject)?.flush();
    return this.ask(subject, payload, timeoutMs, true, mayBeParked);
  }

  private ask(
    subject: string,
    payload: Uint8Array | string,
    timeoutMs: number,
    isToLeader: boolean,
    mayBeParked: boolean,
    namespace?: string,
  ): Promise<RequestOutcome> {
    const refusal = this.refusal();
    if (refusal !== null) return Promise.resolve(refusal);
    return new Promise((resolve) => {
      this.pending += 1;
      const at = this.clock.monotonic();
      const requests = [{ dueAt: at + timeoutMs, mayBeParked, resolve }];
      const sent = { subject, at, requests, queue: null, isToLeader, inbox: null };
      this.publish(subject, payload, sent, namespace);
    });
  }

  /**
   * Sends a request to a partition leader's subject. Under load, several requests to the same
   * leader are combined into one NATS message.
   */
  gather(
    subject: string,
    payload: string,
    timeoutMs: number,
    mayBeParked = false,
  ): Promise<RequestOutcome> {
    const refusal = this.refusal();
    if (refusal !== null) return Promise.resolve(refusal);
    return new Promise((resolve) => {
      this.pending += 1;
      const dueAt = this.clock.monotonic() + timeoutMs;
      this.queueOf(subject).add({ payload, dueAt, mayBeParked, resolve });
    });
  }

  /**
   * Fails all pending requests to a subject. Called when the NATS broker reports that this client
   * may not publish to that subject.
   */
  refuse(subject: string): void {
    this.clearQueue(subject, 'forbidden');
    for (const [token, sent] of this.sent) {
      if (sent.subject === subject) this.endAll(token, sent, unsent('forbidden'));
    }
  }

  /** Ends all pending requests after a disconnect, because their replies will not arrive. */
  interrupt(): void {
    for (const request of this.waitingForInbox) this.endWaiting(request, 'disconnected');
    for (const subject of this.queues.keys()) this.clearQueue(subject, 'disconnected');
    for (const [token, sent] of this.sent) this.endAll(token, sent, TIMEOUT);
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.cancelSweep?.();
    this.inboxes.close();
    this.interrupt();
  }

  private refusal(): RequestOutcome | null {
    if (this.pending >= this.pendingMax) return unsent('full');
    return this.closed || this.connection.isClosed() ? unsent('closed') : null;
  }

  private queueOf(subject: string): RequestBatcher<BatchedRequest> {
    let queue = this.queues.get(subject);
    if (queue !== undefined) return queue;
    const made = new RequestBatcher<BatchedRequest>(
      (requests) => {
        const at = this.clock.monotonic();
        // The NATS library would encode a string with `TextEncoder`, which is slower.
        this.publish(subject, Buffer.from(textOf(requests)), {
          subject,
          at,
          requests,
          queue: made,
          isToLeader: true,
          inbox: null,
        });
      },
      () => this.connection.info?.max_payload ?? Infinity,
      () => this.scheduleFlush(made),
    );
    this.queues.set(subject, (queue = made));
    return queue;
  }

  /**
   * Flushes all queues in one callback. The NATS library writes to its socket after each callback,
   * so the messages for different leaders then share a system call.
   */
  private scheduleFlush(queue: RequestBatcher<BatchedRequest>): void {
    if (this.queuesToFlush.push(queue) > 1) return;
    setImmediate(() => {
      for (const each of this.queuesToFlush.splice(0)) each.flush();
    });
  }

  private publish(
    subject: string,
    payload: Uint8Array | string,
    sent: Sent,
    namespace?: string,
  ): void {
    this.sequence += 1;
    const token = this.sequence.toString(36);
    this.sent.set(token, sent);
    try {
      sent.inbox = this.inboxes.acquire(namespace, isParkable(sent));
      const reply = this.inboxes.subjectOf(token, namespace);
      this.connection.publish(subject, payload, { reply, ...this.#headers });
      this.scheduleSweep(sweepDelayMsFor(sent));
    } catch (error) {
      this.endAll(token, sent, unsent(reasonOfPublishError(error, sent)));
    }
  }

  private onReply(token: string, message: WireMessage): void {
    const sent = this.sent.get(token);
    if (!sent) return;
    const { requests } = sent;
    const { data, headers } = message;
    const isGone = data.length === 0 && headers?.code === 503;
    if (isGone) this.shortenTimeouts(sent.subject);
    else if (requests.length === 0) this.onProbeReply(sent, message);
    const answers = requests.length > 1 && !isGone ? splitJsonArray(data, requests.length) : null;
    if (answers?.length !== requests.length) {
      // The message is not an array of replies. It either answers a single request, or carries one
      // error that applies to every request of the batch.
      const isAnswer = requests.length === 1 && !isGone;
      const outcome: RequestOutcome = isGone ? unsent('nobody') : { kind: 'reply', message };
      this.endAll(token, sent, outcome, isAnswer ? data.length : null);
      return;
    }
    for (let at = 0; at < answers.length; at += 1) {
      const answer = { subject: message.subject, data: answers[at] as Uint8Array };
      this.end(requests[at] as Pending, { kind: 'reply', message: answer });
    }
    this.forget(token, sent, data.length / requests.length);
  }

  /**
   * Shortens the timeouts of pending requests to a NATS subject that has lost its last subscriber.
   * The node that received the requests may have been killed, and would then never reply.
   */
  private shortenTimeouts(subject: string): void {
    const now = this.clock.monotonic();
    if (this.gone.subject === subject && now < this.gone.at + sweepMs) return;
    this.gone = { subject, at: now };
    for (const sent of this.sent.values()) {
      if (sent.subject !== subject) continue;
      for (const request of sent.requests) {
        request.dueAt = Math.min(request.dueAt, now + lastAnswersMs);
      }
    }
  }

  /**
   * Handles the partition leader's reply to a liveness probe. The reply says how long the leader
   * has been subscribed, and the age of the oldest request that it is processing.
   *
   * This method times out the pending requests that this leader cannot have received, so that the
   * client retries them at once. There are two cases:
   * - The request was sent before this leader subscribed, so a previous leader received it.
   * - The request is older than every request that this leader is processing, so a stalled former
   *   leader received it. NATS keeps delivering some requests to such a node for a while.
   *
   * The second case applies only if the leader answered the probe quickly. After a slow answer, the
   * current leader may itself have been stalled and may still be reading its requests. It never
   * applies to a request that may be parked, because the leader does not count parked requests.
   */
  private onProbeReply({ subject, at: askedAt }: Sent, message: WireMessage): void {
    const reply = readReply(message.data);
    if (reply instanceof Error) return;
    const { listensForMs, oldestMs } = reply;
    if (typeof listensForMs !== 'number') return;
    const now = this.clock.monotonic();
    const knowsAge = typeof oldestMs === 'number' && now - askedAt <= transitAllowanceMs;
    const hasSince = knowsAge ? askedAt - oldestMs - transitAllowanceMs : 0;
    for (const [token, sent] of this.sent) {
      const since = Math.max(now - listensForMs, isParkable(sent) ? 0 : hasSince);
      if (sent.subject === subject && sent.at < since) this.endAll(token, sent, TIMEOUT);
    }
  }

  /**
   * Sends an empty request to a partition leader's subject to check that the leader is alive. If
   * nothing is subscribed, the broker reports that at once. Otherwise the leader replies with how
   * long it has been subscribed.
   */
  private probe(subject: string, now: number): void {
    const { afterMs, copies } = this.probingOf(subject, now);
    if (now - (this.probedAt.get(subject) ?? -afterMs) < afterMs) return;
    this.probedAt.set(subject, now);
    for (let copy = 0; copy < copies; copy += 1) {
      this.publish(subject, PROBE_PAYLOAD, {
        subject,
        at: now,
        requests: [],
        queue: null,
        isToLeader: false,
        inbox: null,
      });
    }
  }

  private probingOf(subject: string, now: number): typeof normalProbing {
    const lostAt = this.probeLostAt.get(subject) ?? -Infinity;
    return now - lostAt < eagerProbing.forMs ? eagerProbing : normalProbing;
  }

  private clearQueue(subject: string, reason: UnsentReason): void {
    for (const request of this.queues.get(subject)?.clear() ?? [])
      this.end(request, unsent(reason));
  }

  private endAll(
    token: string,
    sent: Sent,
    outcome: RequestOutcome,
    answerBytes: number | null = null,
  ): void {
    for (const request of sent.requests) this.end(request, outcome);
    this.forget(token, sent, answerBytes);
  }

  private end(request: Pending, outcome: RequestOutcome): void {
    const { resolve } = request;
    if (resolve === null) return;
    request.resolve = null;
    this.pending -= 1;
    resolve(outcome);
  }

  private forget(token: string, sent: Sent, answerBytes: number | null = null): void {
    this.sent.delete(token);
    if (sent.inbox !== null) this.inboxes.release(sent.inbox, isParkable(sent));
    sent.queue?.ended(answerBytes);
    this.sendWaiting();
  }

  private scheduleSweep(delayMs: number): void {
    if (this.cancelSweep !== null && this.sweepDelayMs <= delayMs) return;
    this.cancelSweep?.();
    this.sweepDelayMs = delayMs;
    this.cancelSweep = this.clock.after(delayMs, this.sweep);
  }

  private readonly sweep = (): void => {
    this.cancelSweep = null;
    const now = this.clock.monotonic();
    for (const request of this.waitingForInbox)
      if (now > request.sendBy) this.endWaiting(request, 'full');
    this.sendWaiting();
    if (this.waitingForInbox.size > 0) this.scheduleSweep(sweepMs);
    const doubtful = new Set<string>();
    for (const [token, sent] of this.sent) {
      const isOld = now - sent.at >= probeAfterMs;
      // A probe that checks whether the leader is alive contains no requests, so it would count as
      // finished. Keep a recent probe pending, so that the leader's reply is still handled.
      let open = sent.requests.length === 0 && !isOld ? 1 : 0;
      for (const request of sent.requests) {
        if (request.dueAt <= now) this.end(request, TIMEOUT);
        if (request.resolve !== null) open += 1;
      }
      if (sent.requests.length === 0 && isOld) this.probeLostAt.set(sent.subject, now);
      if (open === 0) this.forget(token, sent);
      else if (sent.isToLeader && now - sent.at >= this.probingOf(sent.subject, now).afterMs)
        doubtful.add(sent.subject);
    }
    for (const subject of doubtful) this.probe(subject, now);
    for (const sent of this.sent.values()) this.scheduleSweep(sweepDelayMsFor(sent));
  };
}

const isParkable = ({ requests }: Sent): boolean =>
  requests.length === 1 && requests[0]?.mayBeParked === true;

/** A standby always has a parked request, and should wake only to probe the leader. */
const sweepDelayMsFor = (sent: Sent): number =>
  isParkable(sent) || sent.requests.length === 0 ? probeAfterMs : sweepMs;

/** Publishing throws if the message is too large, or while the NATS connection is draining. */
function reasonOfPublishError(error: unknown, { requests }: Sent): UnsentReason {
  if (!/max_payload/i.test(String(error))) return 'closed';
  // A batch is too large only if a reconnect has just lowered the limit. Its requests are retried.
  return requests.length > 1 ? 'disconnected' : 'tooLarge';
}

function textOf(requests: readonly BatchedRequest[]): string {
  const [first, second] = requests;
  if (first !== undefined && second === undefined) return first.payload;
  return `[${requests.map(({ payload }) => payload).join(',')}]`;
}

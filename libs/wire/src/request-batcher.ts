import { DEFAULT_API_LIMITS } from '@metad/contract';

/**
 * Maximum number of payload characters in one NATS message of batched requests.
 */
const charsMax = 64 * 1024;
/**
 * Bytes of the broker's size limit that each character of a batch is counted as. A character has
 * at most three bytes, and the rest is left for the commas and the headers.
 */
const bytesPerChar = 4;
/**
 * Target size in bytes of the combined reply to a batch of requests. The client estimates reply
 * sizes from recent replies, so it aims for half the server's limit to leave a margin.
 */
const answersBytes = DEFAULT_API_LIMITS.listReplyBytesMax / 2;

/**
 * Combines requests for one NATS subject into batched messages. If no request is in flight, a new
 * request is sent at once. Otherwise all requests made during one event loop iteration are sent
 * together at the end of the iteration. Batches therefore grow with the load, without a timer that
 * would add latency.
 *
 * A batch saves two broker messages per command, but one slow request delays its other replies.
 * Only the leaders' subjects accept batches. On the general subjects, a batch would bypass the
 * broker's permissions by namespace and command.
 */
export class RequestBatcher<Request extends { readonly payload: string }> {
  private waiting: Request[] = [];
  private chars = 0;
  private lengthMax: number = DEFAULT_API_LIMITS.listRequestsMax;
  private underWay = 0;

  /**
   * The `send` callback must publish the given requests as one NATS message. The callback must also
   * call this queue's `ended` method once all of those requests have received a reply or failed.
   * `payloadBytesMax` returns the broker's current size limit for a message. `scheduleFlush` must
   * arrange a call of `flush` at the end of the event loop iteration.
   */
  constructor(
    private readonly send: (requests: readonly Request[]) => void,
    private readonly payloadBytesMax: () => number,
    private readonly scheduleFlush: () => void,
  ) {}

  add(request: Request): void {
    const { length } = request.payload;
    if (!this.fits(this.chars + length)) this.flush();
    this.waiting.push(request);
    this.chars += length;
    if (this.underWay === 0 || this.waiting.length >= this.lengthMax) this.flush();
    else if (this.waiting.length === 1) this.scheduleFlush();
  }

  /** Sends the waiting requests, if there are any. */
  flush(): void {
    if (this.waiting.length === 0) return;
    this.underWay += 1;
    this.send(this.clear());
  }

  /**
   * Records that a batch has finished. `answerBytes` is the average reply size per request, or null
   * if there was no reply.
   */
  ended(answerBytes: number | null): void {
    this.underWay -= 1;
    if (answerBytes === null) return;
    this.lengthMax = Math.min(
      DEFAULT_API_LIMITS.listRequestsMax,
      Math.floor(answersBytes / answerBytes),
    );
  }

  /** Removes and returns the requests that have not been sent yet. */
  clear(): readonly Request[] {
    const { waiting } = this;
    this.waiting = [];
    this.chars = 0;
    return waiting;
  }

  private fits(chars: number): boolean {
    return chars <= charsMax && chars * bytesPerChar <= this.payloadBytesMax();
  }
}

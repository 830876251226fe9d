import { LIMITS } from '@metad/contract';

/**
 * Maximum total payload characters per message. Far below broker limits even for multibyte text.
 */
const charsMax = 64 * 1024;
/** Target size of a batched reply: half the limit, in case replies are larger than recent ones. */
const answersBytes = LIMITS.listReplyBytesMax / 2;

/**
 * Batches requests to one subject that accepts lists. If nothing is in flight, a request is sent at
 * once. Otherwise the requests of one event loop iteration are sent together at its end. Batches
 * therefore grow with the load, without a timer that would add latency.
 */
export class RequestQueue<Request extends { readonly payload: string }> {
  private waiting: Request[] = [];
  private chars = 0;
  private lengthMax: number = LIMITS.listRequestsMax;
  private underWay = 0;
  private leaving: NodeJS.Immediate | null = null;

  /** `send` must publish the requests as one message, and call `ended` once all have an outcome. */
  constructor(private readonly send: (requests: readonly Request[]) => void) {}

  add(request: Request): void {
    const { length } = request.payload;
    if (this.chars + length > charsMax && this.waiting.length > 0) this.leave();
    this.waiting.push(request);
    this.chars += length;
    if (this.underWay === 0 || this.waiting.length >= this.lengthMax) this.leave();
    else this.leaving ??= setImmediate(() => this.leave());
  }

  /**
   * Records that a batch has finished. `answerBytes` is the average reply size per request, or null
   * if there was no reply.
   */
  ended(answerBytes: number | null): void {
    this.underWay -= 1;
    if (answerBytes === null) return;
    this.lengthMax = Math.min(LIMITS.listRequestsMax, Math.floor(answersBytes / answerBytes));
  }

  /** Removes and returns the requests that have not been sent yet. */
  clear(): readonly Request[] {
    if (this.leaving !== null) clearImmediate(this.leaving);
    this.leaving = null;
    const { waiting } = this;
    this.waiting = [];
    this.chars = 0;
    return waiting;
  }

  private leave(): void {
    this.underWay += 1;
    this.send(this.clear());
  }
}

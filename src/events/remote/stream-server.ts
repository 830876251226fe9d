import { randomUUID } from 'node:crypto';
import { MetadError } from '@metad/contract';
import { SerialQueue, type Clock } from '@metad/foundation';
import { idleMsMax, pageWaitMs, type FirstStreamPage, type StreamPage } from './protocol.js';

/** Maximum number of answers that a node is producing or sending to other nodes at once. */
export const openStreamsMax = 1_024;
/** Maximum number of unanswered requests for the pages of one answer. */
const pagesInFlightMax = 16;

/**
 * A character of JSON text takes at most three bytes when it is embedded in a JSON string. Control
 * characters would take more, but the only one in a page is the line feed, which takes two.
 */
const bytesPerCharMax = 3;

/** Produces the lines of an answer. The signal is aborted when the caller has gone. */
export type Answer = (signal: AbortSignal) => AsyncIterator<string>;

/** One answer that is being cut into pages. Lines are produced only while a page is wanted. */
class OpenStream {
  /** The number of pages that have been requested. */
  pages = 0;
  readonly unanswered = new SerialQueue();
  cancelExpiry: () => void = () => undefined;
  private readonly closing = new AbortController();
  private readonly lines: AsyncIterator<string>;
  private text = '';
  private isExhausted = false;
  private filling: Promise<void> | null = null;

  constructor(answer: Answer) {
    this.lines = answer(this.closing.signal);
  }

  get isFinished(): boolean {
    return this.isExhausted && this.text === '';
  }

  /** Returns up to `charsMax` characters, or those that are ready when `deadline` resolves. */
  async take(charsMax: number, deadline: Promise<void>): Promise<string> {
    // A failed attempt stays in `filling`, so that the next request reports the error.
    this.filling ??= this.fill(charsMax).then(() => void (this.filling = null));
    await Promise.race([this.filling, deadline]);
    const page = this.text.slice(0, charsMax);
    this.text = this.text.slice(page.length);
    return page;
  }

  close(): void {
    this.cancelExpiry();
    if (this.isExhausted) return;
    this.closing.abort();
    this.lines.return?.().catch(() => undefined);
  }

  private async fill(charsMax: number): Promise<void> {
    while (!this.isExhausted && this.text.length < charsMax) {
      const next = await this.lines.next();
      // An answer that was closed early must not look complete to a request that is still waiting.
      if (this.closing.signal.aborted) throw expiredError();
      if (next.done) this.isExhausted = true;
      else this.text += `${next.value}\n`;
    }
  }
}

/** Sends answers of any size to other nodes in pages, and frees those that nobody fetches. */
export class StreamServer {
  private readonly streams = new Map<string, OpenStream>();

  constructor(
    private readonly clock: Pick<Clock, 'after'>,
    private readonly pageBytesMax: () => number,
  ) {}

  /** Returns the first page of an answer. Throws OVERLOADED if too many answers are open. */
  async open(answer: Answer): Promise<FirstStreamPage> {
    if (this.streams.size >= openStreamsMax) {
      const message = `this node has reached its limit of ${openStreamsMax} reads for other nodes`;
      throw new MetadError('OVERLOADED', message, { limit: 'openStreamsMax', retryAfterMs: 250 });
    }
    const id = randomUUID();
    this.streams.set(id, new OpenStream(answer));
    return { ...(await this.next(id, 0)), pagesInFlightMax };
  }

  /** Returns a further page. Throws NO_LEADER if the stream has expired or a page was lost. */
  async next(id: string, page: number): Promise<StreamPage> {
    const stream = this.streams.get(id);
    if (stream?.pages !== page || stream.unanswered.length >= pagesInFlightMax)
      throw expiredError();
    stream.pages += 1;
    stream.cancelExpiry();
    let cancelDeadline = (): void => undefined;
    const deadline = new Promise<void>((resolve) => {
      cancelDeadline = this.clock.after(pageWaitMs, resolve);
    });
    return stream.unanswered.run(async () => {
      try {
        return await this.cutPage(id, stream, deadline);
      } catch (error) {
        this.close(id);
        throw error;
      } finally {
        cancelDeadline();
      }
    });
  }

  close(id: string): void {
    this.streams.get(id)?.close();
    this.streams.delete(id);
  }

  closeAll(): void {
    for (const id of [...this.streams.keys()]) this.close(id);
  }

  private async cutPage(
    id: string,
    stream: OpenStream,
    deadline: Promise<void>,
  ): Promise<StreamPage> {
    const text = await stream.take(Math.floor(this.pageBytesMax() / bytesPerCharMax), deadline);
    if (stream.isFinished) {
      this.close(id);
      return { text };
    }
    if (!this.streams.has(id)) throw expiredError();
    stream.cancelExpiry();
    stream.cancelExpiry = this.clock.after(idleMsMax, () => this.close(id));
    return { text, stream: id };
  }
}

const expiredError = (): MetadError =>
  new MetadError('NO_LEADER', 'the read has expired on the node that was serving it', {
    retryAfterMs: 250,
  });

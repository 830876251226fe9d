import { delay, type Clock } from './clock.js';

/** The window begins with this size, which is that of a snapshot chunk, and is never smaller. */
const bytesMin = 128 * 1024;
/** This is far below a broker's default `max_pending` of 64 MB. */
const bytesMax = 2 * 1024 * 1024;
/**
 * The window grows only as far as this rate requires. Further pieces in flight thus make up for
 * distance, but do not increase the load that a transfer puts on a nearby node.
 */
const bytesPerMsMax = 14_000;
/** Maximum number of pieces that one pipeline has in flight, however small they are. */
const piecesInFlightMax = 64;
/** The window shrinks while a round trip takes more than this multiple of the shortest one. */
const slowdownMax = 1.5;
/** A window that has been unused for this long forgets its measurements, because routes change. */
const idleMsMax = 10_000;

/** One request of a transfer. */
export interface TransferPiece<Reply> {
  /** The size of the request, or the expected size of the reply, whichever carries the data. */
  readonly bytes: number;
  /** Sends the request. It must reject if no reply arrives. */
  readonly send: () => Promise<Reply>;
  /** Returns the time for which the piece keeps its room after the reply, to spare the peer. */
  readonly pauseMs?: (tookMs: number) => number;
}

/**
 * Limits the bytes that bulk transfers have in flight on one link.
 *
 * A distant link is used fully only if many pieces are in flight. But whatever exceeds the link's
 * capacity waits in a queue, and heartbeats and log entries wait behind it. The window therefore
 * follows the round-trip time, as in FAST TCP: it grows while replies come nearly as fast as the
 * fastest one, and shrinks when a queue delays them. On a local network it stays at its minimum.
 *
 * Concurrent transfers on one link should share a window. A transfer that began later would take
 * the queue of an earlier one for a part of the link's distance.
 */
export class TransferWindow {
  private bytes = bytesMin;
  private bytesInFlight = 0;
  private shortestMs = Infinity;
  private usedAt = -Infinity;
  /** The functions that send the waiting pieces, in order. Each caller bounds its share of them. */
  private readonly waiting: (() => void)[] = [];

  constructor(private readonly clock: Clock) {}

  /** Sends a piece once the earlier ones are sent and the window has room. */
  send<Reply>(piece: TransferPiece<Reply>): Promise<Reply> {
    return new Promise((resolve) => {
      this.waiting.push(() => resolve(this.measure(piece)));
      this.sendWaiting();
    });
  }

  /**
   * Sends pieces without waiting for each reply, and yields the replies in order. It takes a
   * further piece only while less than a window of them has not been yielded. One piece may always
   * be in flight, so that a transfer with slow replies does not stop the others.
   */
  async *pipeline<Reply>(
    pieces: AsyncIterable<TransferPiece<Reply>> | Iterable<TransferPiece<Reply>>,
    piecesMax = piecesInFlightMax,
  ): AsyncGenerator<Reply, void> {
    const countMax = Math.min(piecesMax, piecesInFlightMax);
    const pending: { readonly bytes: number; readonly reply: Promise<Reply> }[] = [];
    let pendingBytes = 0;
    for await (const piece of pieces) {
      const reply = pending.length === 0 ? this.measure(piece) : this.send(piece);
      reply.catch(() => undefined); // The caller may stop before it reaches this reply.
      pending.push({ bytes: piece.bytes, reply });
      pendingBytes += piece.bytes;
      while (pending.length >= countMax || pendingBytes >= this.bytes) {
        const oldest = pending.shift();
        if (oldest === undefined) break;
        pendingBytes -= oldest.bytes;
        yield await oldest.reply;
      }
    }
    for (const { reply } of pending) yield await reply;
  }

  private sendWaiting(): void {
    while (this.waiting.length > 0 && this.bytesInFlight < this.bytes) this.waiting.shift()?.();
  }

  private async measure<Reply>({ bytes, send, pauseMs }: TransferPiece<Reply>): Promise<Reply> {
    const sentAt = this.clock.monotonic();
    if (sentAt - this.usedAt > idleMsMax) [this.bytes, this.shortestMs] = [bytesMin, Infinity];
    this.usedAt = sentAt;
    this.bytesInFlight += bytes;
    try {
      const reply = await send();
      const tookMs = this.clock.monotonic() - sentAt;
      this.resize(bytes, Math.max(1, tookMs));
      const pause = pauseMs?.(tookMs) ?? 0;
      if (pause > 0) await delay(this.clock, pause);
      return reply;
    } catch (error) {
      this.bytes = bytesMin;
      throw error;
    } finally {
      this.bytesInFlight -= bytes;
      this.sendWaiting();
    }
  }

  /** Over one round trip, these steps multiply the window by the tolerated time over the actual one. */
  private resize(pieceBytes: number, tookMs: number): void {
    this.shortestMs = Math.min(this.shortestMs, tookMs);
    const wanted = this.bytes + pieceBytes * ((slowdownMax * this.shortestMs) / tookMs - 1);
    this.bytes = Math.max(bytesMin, Math.min(wanted, bytesMax, bytesPerMsMax * this.shortestMs));
  }
}

/** The windows of the links to a node's peers. */
export class TransferWindows {
  private readonly byPeer = new Map<string, TransferWindow>();

  constructor(private readonly clock: Clock) {}

  of(peer: string): TransferWindow {
    const window = this.byPeer.get(peer) ?? new TransferWindow(this.clock);
    this.byPeer.set(peer, window);
    return window;
  }
}

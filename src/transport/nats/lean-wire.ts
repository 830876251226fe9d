import { invariant } from '@metad/foundation';
import type { MsgHdrs, NatsConnection, Payload, PublishOptions } from '@nats-io/transport-node';

/*
 * The client library makes an array of bytes for each part of a message, then a zeroed one for all
 * messages of a turn, and copies them into it. Here a message is written once, into the buffer that
 * goes to the socket. Login, TLS, reconnecting and reading stay the library's (ADR 66).
 *
 *     PUB <subject> [reply] <bytes>␍␊<payload>␍␊
 *     HPUB <subject> [reply] <bytes of headers> <bytes of both>␍␊<headers><payload>␍␊
 */

const SLAB_BYTES = 64 * 1024;
/** At this size the buffer goes to the socket before the turn has ended. */
const pendingBytesMax = 256 * 1024;
const CRLF = Buffer.from('\r\n');

/** The parts of the library that it does not export; its version is pinned. */
interface Protocol {
  readonly info?: { readonly max_payload: number };
  outbound: Pick<Outbound, 'fill' | 'size' | 'length' | 'drain' | 'reset'>;
  outMsgs: number;
  outBytes: number;
  publish(subject: string, payload?: Payload, options?: PublishOptions): void;
  flushPending(): void;
}

/** Makes `publish` of this connection cheaper. It sends the same bytes in the same order. */
export function makeLean(connection: NatsConnection): NatsConnection {
  const { protocol } = connection as unknown as { protocol?: Protocol };
  invariant(protocol?.outbound !== undefined, 'the NATS client is of the pinned version');
  const outbound = new Outbound();
  outbound.fill(protocol.outbound.drain());
  protocol.outbound = outbound;
  const flush = (): void => protocol.flushPending();
  const publishByLibrary = protocol.publish.bind(protocol);
  protocol.publish = (subject, payload = '', options) => {
    const headers = (options?.headers as HeaderText | undefined)?.toString() ?? null;
    const headerBytes = headers === null ? 0 : Buffer.byteLength(headers);
    const bytes = headerBytes + Buffer.byteLength(payload);
    // The library throws its own error.
    if (bytes > (protocol.info?.max_payload ?? Infinity)) {
      return publishByLibrary(subject, payload, options);
    }
    if (outbound.size() === 0) queueMicrotask(flush);
    const to = options?.reply ? `${subject} ${options.reply}` : subject;
    if (headers === null) outbound.message(`PUB ${to} ${bytes}\r\n`, payload, bytes);
    else outbound.message(`HPUB ${to} ${headerBytes} ${bytes}\r\n${headers}`, payload, bytes);
    protocol.outMsgs += 1;
    protocol.outBytes += bytes;
    if (outbound.size() >= pendingBytesMax) flush();
  };
  return connection;
}

/** One header to publish with, without the library's checks: name and value must be our own. */
export const oneHeader = (name: string, value: string): MsgHdrs =>
  new HeaderText(`NATS/1.0\r\n${name}: ${value}\r\n\r\n`) as unknown as MsgHdrs;

/** The methods of `MsgHdrs` that publishing calls. */
class HeaderText {
  constructor(private readonly text: string) {}

  toString(): string {
    return this.text;
  }

  encode(): Uint8Array {
    return Buffer.from(this.text);
  }
}

/** Replaces the library's buffer, so that its own commands keep their order among messages. */
class Outbound {
  private slab = Buffer.alloc(0);
  /** Bytes before `start` may still be queued in the socket: they are never written again. */
  private start = 0;
  private end = 0;

  message(head: string, payload: Payload, payloadBytesMax: number): void {
    // UTF-8 has at most three bytes for a unit of UTF-16.
    this.reserve(head.length * 3 + payloadBytesMax + CRLF.length);
    this.put(head);
    this.put(payload);
    this.put(CRLF);
  }

  fill(...parts: readonly Uint8Array[]): void {
    for (const part of parts) {
      this.reserve(part.length);
      this.put(part);
    }
  }

  size(): number {
    return this.end - this.start;
  }

  /** The library only compares it with 0. */
  length(): number {
    return this.size();
  }

  drain(): Uint8Array {
    const pending = this.slab.subarray(this.start, this.end);
    this.reset();
    return pending;
  }

  reset(): void {
    this.start = this.end;
  }

  private put(part: Payload): void {
    if (typeof part === 'string') {
      this.end += this.slab.write(part, this.end);
    } else {
      this.slab.set(part, this.end);
      this.end += part.length;
    }
  }

  private reserve(bytes: number): void {
    if (this.end + bytes <= this.slab.length) return;
    const pending = this.drain();
    this.slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, pending.length * 2 + bytes));
    this.start = this.end = 0;
    this.put(pending);
  }
}

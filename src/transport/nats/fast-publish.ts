import { takeOverOutput, type OutputBuffer } from '@metad/foundation';
import { headers as createHeaders, type NatsConnection } from '@nats-io/transport-node';
import { bytesPerCharMax } from './broker-limits.js';

/* A faster publish path for the NATS client. The library allocates a byte array for each part of
   a message, then copies all messages of an event loop turn into another, zero-filled array.
   This module writes each message into the buffer that goes to the socket. The
   library still handles login, TLS, reconnecting and reading. The wire format is:

       PUB <subject> [reply] <bytes>␍␊<payload>␍␊
       HPUB <subject> [reply] <bytes of headers> <bytes of both>␍␊<headers><payload>␍␊ */

const SLAB_BYTES = 64 * 1024;
/**
 * Buffer size at which pending messages are flushed without waiting for the end of the event loop
 * turn.
 */
const pendingBytesMax = 256 * 1024;
const CRLF = Buffer.from('\r\n');
const scratch = Buffer.allocUnsafeSlow(pendingBytesMax);

/**
 * Returns the UTF-8 bytes of a text, which are valid until the next call. Encoding a text takes less
 * time than measuring it with `Buffer.byteLength`.
 */
const encodeTemporarily = (text: string): Uint8Array =>
  text.length * bytesPerCharMax > scratch.length
    ? Buffer.from(text)
    : scratch.subarray(0, scratch.write(text));

/**
 * Replaces the connection's `publish` with a faster one that sends the same bytes in the same
 * order.
 *
 * A turn of the event loop then ends in one socket write. A property test compares the bytes with
 * those of the NATS client.
 */
export function installFastPublish(
  connection: NatsConnection,
  warn: (message: string) => void,
): NatsConnection {
  const outbound = new Outbound();
  const output = takeOverOutput(connection, outbound, createHeaders(), warn);
  if (output === null) return connection;
  const { flush, publishByLibrary } = output;
  output.replacePublish((subject, payload = '', options) => {
    const { info } = connection;
    // While the client dials, the broker's limit is unknown, and exceeding it would end the new
    // connection. Drop the message, as the client does with all others during an outage.
    if (info === undefined) return;
    const headers = options?.headers ? output.formatHeaders(options.headers) : null;
    const headerBytes = headers === null ? 0 : Buffer.byteLength(headers);
    const data = typeof payload === 'string' ? encodeTemporarily(payload) : payload;
    const bytes = headerBytes + data.length;
    // Pass an oversized message to the NATS client, so that it throws its usual error.
    if (bytes > info.max_payload) {
      return publishByLibrary(subject, payload, options);
    }
    if (outbound.size() === 0) {
      queueMicrotask(flush);
      if (output.isSocketIdle()) outbound.rewind();
    }
    const to = options?.reply ? `${subject} ${options.reply}` : subject;
    if (headers === null) outbound.message(`PUB ${to} ${bytes}\r\n`, data);
    else outbound.message(`HPUB ${to} ${headerBytes} ${bytes}\r\n${headers}`, data);
    output.countMessage(bytes);
    if (outbound.size() >= pendingBytesMax) flush();
  });
  return connection;
}

/**
 * An output buffer that replaces the one in the NATS client. The client's own protocol commands and
 * the published messages share this buffer, so they stay in order.
 */
class Outbound implements OutputBuffer {
  private slab = Buffer.alloc(0);
  /**
   * Offset of the first unsent byte. Earlier bytes may still be queued in the socket, so they are
   * overwritten only after `rewind`.
   */
  private start = 0;
  private end = 0;

  message(head: string, payload: Uint8Array): void {
    this.reserve(head.length * bytesPerCharMax + payload.length + CRLF.length);
    this.end += this.slab.write(head, this.end);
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

  /**
   * Reuses the buffer from its beginning. Call this method only if no bytes are pending here or
   * queued in the socket. Without reuse, a node that serves many watchers allocates tens of
   * megabytes per second.
   */
  rewind(): void {
    this.start = this.end = 0;
  }

  private put(part: Uint8Array): void {
    this.slab.set(part, this.end);
    this.end += part.length;
  }

  private reserve(bytes: number): void {
    if (this.end + bytes <= this.slab.length) return;
    const pending = this.drain();
    this.slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, pending.length * 2 + bytes));
    this.start = this.end = 0;
    this.put(pending);
  }
}

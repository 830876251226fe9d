import type { Socket } from 'node:net';
import type { PublishedMessage } from './protocol-parser.js';

/**
 * Size up to which buffered output is copied for the socket, so that the output buffer can be
 * reused. For larger output, the socket receives the buffer itself and a new buffer is allocated.
 */
const copyBytesMax = 8 * 1024;
const bufferBytes = 64 * 1024;

/**
 * Buffers the output for one client and writes it once per event loop iteration. `isOverLimit` is
 * true if the client reads too slowly and must be disconnected.
 */
export class Outbox {
  private buffer = Buffer.allocUnsafeSlow(bufferBytes);
  private used = 0;

  constructor(
    private readonly socket: Socket,
    private readonly pendingBytesMax: number,
  ) {}

  get pendingBytes(): number {
    return this.used + this.socket.writableLength;
  }

  get isOverLimit(): boolean {
    return this.used + this.socket.writableLength > this.pendingBytesMax;
  }

  get isEmpty(): boolean {
    return this.used === 0;
  }

  text(line: string): void {
    this.reserve(line.length * 3);
    this.used += this.buffer.write(line, this.used, 'utf8');
  }

  message(sid: string, message: PublishedMessage): void {
    const size = message.end - message.start;
    const reply = message.reply === '' ? '' : `${message.reply} `;
    const head =
      message.headerBytes === 0
        ? `MSG ${message.subject} ${sid} ${reply}${size}\r\n`
        : `HMSG ${message.subject} ${sid} ${reply}${message.headerBytes} ${size}\r\n`;
    this.reserve(head.length + size + 2);
    this.used += this.buffer.write(head, this.used, 'latin1');
    // Also copy the CRLF that follows the payload in the source buffer.
    this.used += message.source.copy(this.buffer, this.used, message.start, message.end + 2);
  }

  flush(): void {
    if (this.used === 0) return;
    const bytes = this.buffer.subarray(0, this.used);
    this.used = 0;
    if (bytes.length <= copyBytesMax) this.socket.write(Buffer.from(bytes));
    else {
      this.buffer = Buffer.allocUnsafeSlow(bufferBytes);
      this.socket.write(bytes);
    }
  }

  private reserve(bytes: number): void {
    if (this.used + bytes <= this.buffer.length) return;
    this.flush();
    if (bytes > this.buffer.length) this.buffer = Buffer.allocUnsafeSlow(bytes);
  }
}

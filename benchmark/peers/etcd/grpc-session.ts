import { connect, type Socket } from 'node:net';

const DATA = 0;
const HEADERS = 1;
const RST_STREAM = 3;
const SETTINGS = 4;
const PING = 6;
const GOAWAY = 7;
const WINDOW_UPDATE = 8;
const END_STREAM = 1;
const ACK = 1;
const END_HEADERS = 4;
const headBytes = 9;
/** HTTP/2 flow-control window: bytes that the server may send before it needs a window update. */
const receiveWindow = 2 ** 30;
const firstSendWindow = 65_535;

type OnMessage = (error: Error | null, body: Buffer | null) => void;

interface Call {
  readonly path: string;
  readonly message: Buffer;
  readonly onMessage: OnMessage;
  body: Buffer | null;
}

/**
 * Makes unary gRPC calls by writing HTTP/2 frames directly to one socket, and reconnects if the
 * socket breaks. `node:http2` needs five times the CPU time per call, almost as much as the
 * servers. A reply without data is reported as a generic error, because response headers are not
 * decoded.
 */
export class GrpcSession {
  private readonly calls = new Map<number, Call>();
  private readonly waiting: Call[] = [];
  private readonly blocks = new Map<string, Buffer>();
  private rest: Buffer | null = null;
  private stream = -1;
  private sendWindow = firstSendWindow;
  private unread = 0;
  private socket: Socket;

  constructor(private readonly url: string) {
    this.socket = this.dial();
  }

  get usable(): boolean {
    return !this.socket.destroyed;
  }

  call(path: string, message: Buffer, onMessage: OnMessage): void {
    if (!this.usable) {
      this.fail();
      this.socket = this.dial();
    }
    this.waiting.push({ path, message, onMessage, body: null });
    this.sendWaiting();
  }

  close(): void {
    this.socket.destroy();
  }

  private dial(): Socket {
    const { hostname, port } = new URL(this.url);
    const socket = connect(Number(port), hostname);
    socket.setNoDelay(true);
    socket.on('data', (chunk) => this.receive(chunk));
    socket.on('error', () => socket.destroy());
    socket.on('close', () => socket === this.socket && this.fail());
    this.rest = null;
    this.stream = -1;
    this.sendWindow = firstSendWindow;
    socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    socket.write(frame(SETTINGS, 0, 0, Buffer.alloc(0)));
    socket.write(windowUpdate(receiveWindow - firstSendWindow));
    this.unread = 0;
    return socket;
  }

  /** Sends queued calls. All writes of one event loop iteration go out in one system call. */
  private sendWaiting(): void {
    if (this.socket.writableCorked === 0) {
      this.socket.cork();
      setImmediate(() => this.socket.uncork());
    }
    for (let next = this.waiting[0]; next; next = this.waiting[0]) {
      if (next.message.length > this.sendWindow) return;
      this.waiting.shift();
      this.sendWindow -= next.message.length;
      this.stream += 2;
      this.calls.set(this.stream, next);
      this.socket.write(frame(HEADERS, END_HEADERS, this.stream, this.headersOf(next.path)));
      this.socket.write(frame(DATA, END_STREAM, this.stream, next.message));
    }
  }

  /** Encodes the request headers with HPACK, using static table indexes and literal values. */
  private headersOf(path: string): Buffer {
    const known = this.blocks.get(path);
    if (known) return known;
    const text = (value: string): Buffer => Buffer.from([value.length, ...Buffer.from(value)]);
    const block = Buffer.concat([
      Buffer.from([0x83, 0x86, 0x04]), // :method POST, :scheme http, :path
      text(path),
      Buffer.from([0x01]), // :authority
      text(new URL(this.url).host),
      Buffer.from([0x0f, 0x10]), // content-type
      text('application/grpc'),
      Buffer.from([0x00]),
      text('te'),
      text('trailers'),
    ]);
    this.blocks.set(path, block);
    return block;
  }

  private receive(chunk: Buffer): void {
    const data = this.rest ? Buffer.concat([this.rest, chunk]) : chunk;
    let at = 0;
    while (data.length - at >= headBytes) {
      const end = at + headBytes + data.readUIntBE(at, 3);
      if (data.length < end) break;
      const [type = 0, flags = 0] = data.subarray(at + 3, at + 5);
      const stream = data.readUInt32BE(at + 5) & 0x7fffffff;
      this.onFrame(type, flags, stream, data.subarray(at + headBytes, end));
      at = end;
    }
    this.rest = at < data.length ? data.subarray(at) : null;
  }

  private onFrame(type: number, flags: number, stream: number, body: Buffer): void {
    const call = this.calls.get(stream);
    if (type === DATA) {
      if (call) call.body = call.body ? Buffer.concat([call.body, body]) : body;
      this.unread += body.length;
      if (this.unread < receiveWindow / 2) return;
      this.socket.write(windowUpdate(this.unread));
      this.unread = 0;
    } else if (type === RST_STREAM || (type === HEADERS && (flags & END_STREAM) > 0)) {
      this.calls.delete(stream);
      call?.onMessage(call.body ? null : new Error('an answer without data'), call.body);
    } else if (type === WINDOW_UPDATE && stream === 0) {
      this.sendWindow += body.readUInt32BE(0);
      this.sendWaiting();
    } else if ((type === SETTINGS || type === PING) && (flags & ACK) === 0) {
      this.socket.write(frame(type, ACK, 0, type === PING ? body : Buffer.alloc(0)));
    } else if (type === GOAWAY) {
      this.socket.destroy();
    }
  }

  private fail(): void {
    const lost = [...this.calls.values(), ...this.waiting];
    this.calls.clear();
    this.waiting.length = 0;
    for (const { onMessage } of lost) onMessage(new Error('connection lost'), null);
  }
}

function windowUpdate(bytes: number): Buffer {
  const body = Buffer.alloc(4);
  body.writeUInt32BE(bytes);
  return frame(WINDOW_UPDATE, 0, 0, body);
}

function frame(type: number, flags: number, stream: number, body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(headBytes + body.length);
  bytes.writeUIntBE(body.length, 0, 3);
  bytes[3] = type;
  bytes[4] = flags;
  bytes.writeUInt32BE(stream, 5);
  body.copy(bytes, headBytes);
  return bytes;
}

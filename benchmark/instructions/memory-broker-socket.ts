import { Duplex } from 'node:stream';

const INFO = { version: '2.10.0', proto: 1, headers: true, max_payload: 1024 ** 2 };
const NO_RESPONDERS = 'NATS/1.0 503\r\n\r\n';
const LINE_FEED = 0x0a;

/**
 * A NATS broker for one connection, in the form of that connection's socket. Unlike an in-memory
 * connection, it leaves the parsing and writing of the NATS protocol on the measured path.
 */
export class MemoryBrokerSocket extends Duplex {
  /** The ids of the connection's subscriptions, with the subjects that they match. */
  private readonly subscriptions = new Map<string, RegExp>();
  private onSubscribe = (): void => undefined;

  /** `consume` gets each published message, and returns false to leave it to the subscriptions. */
  constructor(private readonly consume: (subject: string, payload: Buffer) => boolean) {
    super();
  }

  /** Replaces `net.createConnection`. */
  readonly connect = (_port: number, _host: string, onConnected: () => void): this => {
    queueMicrotask(onConnected);
    setImmediate(() => this.push(`INFO ${JSON.stringify(INFO)}\r\n`));
    return this;
  };

  /** Returns the bytes that deliver a message to the connection. Pass them to `push`. */
  encode(subject: string, reply: string, payload: string): Buffer {
    const id = this.subscriberOf(subject);
    if (id === undefined) throw new Error(`the node does not subscribe to ${subject}`);
    const size = Buffer.byteLength(payload);
    return Buffer.from(`MSG ${subject} ${id} ${reply} ${size}\r\n${payload}\r\n`);
  }

  subscriberOf(subject: string): string | undefined {
    return [...this.subscriptions].find(([, pattern]) => pattern.test(subject))?.[0];
  }

  async waitForSubscriber(subject: string): Promise<void> {
    while (this.subscriberOf(subject) === undefined) {
      await new Promise<void>((resolve) => (this.onSubscribe = resolve));
    }
  }

  setNoDelay(): void {}

  override _read(): void {}

  /** The NATS client writes only whole protocol messages. */
  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    for (let at = 0; at < chunk.length;) {
      const next = chunk.indexOf(LINE_FEED, at) + 1;
      const line = chunk.toString('latin1', at, next - 2);
      at = next;
      if (line.startsWith('HPUB ') || line.startsWith('PUB ')) {
        const size = Number(line.slice(line.lastIndexOf(' ') + 1));
        const subject = line.slice(line.indexOf(' ') + 1, line.indexOf(' ', 5));
        if (!this.consume(subject, chunk.subarray(at, at + size))) this.answerNobody(line);
        at += size + 2;
      } else this.control(line.split(' '));
    }
    done();
  }

  private control([operation, first = '', ...rest]: readonly string[]): void {
    if (operation === 'PING') this.push('PONG\r\n');
    if (operation === 'UNSUB') this.subscriptions.delete(first);
    if (operation !== 'SUB') return;
    const pattern = first.replace(/[.$]/g, '\\$&').replaceAll('*', '[^.]+').replace('>', '.+');
    this.subscriptions.set(rest.at(-1) ?? '', new RegExp(`^${pattern}$`));
    this.onSubscribe();
  }

  /** A node that is alone gets no answer to its own requests. */
  private answerNobody(line: string): void {
    const [, , reply = ''] = line.split(' ');
    const id = this.subscriberOf(reply);
    const size = NO_RESPONDERS.length;
    if (id !== undefined) this.push(`HMSG ${reply} ${id} ${size} ${size}\r\n${NO_RESPONDERS}\r\n`);
  }
}

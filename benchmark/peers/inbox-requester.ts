import { connect, type Msg, type NatsConnection } from '@nats-io/transport-node';
import { installFastPublish } from '../../src/transport/nats/fast-publish.js';

type OnReply = (error: Error | null, message: Msg | null) => void;

interface Pending {
  readonly onReply: OnReply;
  readonly dueAt: number;
}

const sweepMs = 250;
/** Number of requesters created in this process, used to give each a unique inbox. */
let requesters = 0;

/**
 * NATS request-reply with one wildcard inbox, a map of callbacks and one timer for all timeouts. It
 * costs 10% as much as the library's `request()`, which creates a promise and a timer per call.
 */
export class InboxRequester {
  private readonly inbox = `_INBOX.bench${process.pid}x${(requesters += 1)}.`;
  private readonly pending = new Map<string, Pending>();
  private readonly sweeper: NodeJS.Timeout;
  private sequence = 0;

  private constructor(private readonly connection: NatsConnection) {
    connection.subscribe(`${this.inbox}*`, {
      callback: (error, message) => {
        if (!error) this.settle(message);
      },
    });
    this.sweeper = setInterval(() => this.sweep(), sweepMs);
  }

  static async connect(servers: readonly string[]): Promise<InboxRequester> {
    const options = { servers: [...servers], maxReconnectAttempts: -1, reconnectTimeWait: 100 };
    const connection = installFastPublish(await connect(options), (warning) =>
      process.emitWarning(warning),
    );
    const requester = new InboxRequester(connection);
    await connection.flush();
    return requester;
  }

  request(subject: string, payload: string, timeoutMs: number, onReply: OnReply): void {
    this.sequence += 1;
    const token = this.sequence.toString(36);
    this.pending.set(token, { onReply, dueAt: performance.now() + timeoutMs });
    this.connection.publish(subject, payload, { reply: this.inbox + token });
  }

  /** Promise-based version of `request`, for calls where the overhead does not matter. */
  ask(subject: string, payload: string, timeoutMs = 5_000): Promise<Msg> {
    return new Promise((resolve, reject) => {
      this.request(subject, payload, timeoutMs, (error, message) =>
        message
          ? resolve(message)
          : reject(new Error(`${subject}: ${error?.message ?? 'no reply'}`)),
      );
    });
  }

  async close(): Promise<void> {
    clearInterval(this.sweeper);
    await this.connection.close();
  }

  private settle(message: Msg): void {
    const token = message.subject.slice(this.inbox.length);
    const waiting = this.pending.get(token);
    if (!waiting) return;
    this.pending.delete(token);
    if (message.data.length === 0 && message.headers?.code === 503) {
      waiting.onReply(new Error('no responders'), null);
    } else {
      waiting.onReply(null, message);
    }
  }

  private sweep(): void {
    const now = performance.now();
    for (const [token, { onReply, dueAt }] of this.pending) {
      if (dueAt > now) break; // Insertion order approximates deadline order.
      this.pending.delete(token);
      onReply(new Error('timed out'), null);
    }
  }
}

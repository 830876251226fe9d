import type { Socket } from 'node:net';
import { Outbox } from './outbox.js';
import { ProtocolParser } from './protocol-parser.js';
import type { NatsProtocolCallbacks, PublishedMessage } from './protocol-parser.js';
import { ProtocolViolation } from './protocol-violation.js';
import { isLiteralSubject, isValidSubscriptionSubject } from './subject.js';
import { Subscription } from './subscription.js';

export interface ConnectionLimits {
  readonly payloadBytesMax: number;
  /**
   * Maximum number of unsent bytes. A client that exceeds it is disconnected as a slow consumer.
   */
  readonly pendingBytesMax: number;
  readonly subscriptionsMax: number;
}

/** The broker operations that a client connection uses. */
export interface BrokerMessageRouter {
  subscribe(subscription: Subscription): void;
  unsubscribe(subscription: Subscription): void;
  publish(from: ClientConnection, message: PublishedMessage): void;
  /**
   * Schedules the client's buffered output to be written to its socket at the end of this event
   * loop iteration.
   */
  flushLater(client: ClientConnection): void;
  onClosed(client: ClientConnection, reason: string): void;
}

/** The CONNECT options that this broker supports. The defaults are those of nats-server. */
interface ConnectOptions {
  readonly name: string;
  readonly verbose: boolean;
  readonly pedantic: boolean;
  readonly echo: boolean;
  readonly noResponders: boolean;
}

const DEFAULTS: ConnectOptions = {
  name: '',
  verbose: true,
  pedantic: true,
  echo: true,
  noResponders: false,
};

/** A client connection, with its socket, subscriptions and CONNECT options. */
export class ClientConnection implements NatsProtocolCallbacks {
  readonly subscriptions = new Map<string, Subscription>();
  readonly outbox: Outbox;
  options = DEFAULTS;
  isOpen = true;
  /** True if the client is queued for a flush at the end of this event loop iteration. */
  awaitsFlush = false;
  /** Number of PINGs that the client has not answered. */
  pingsOut = 0;
  private readonly parser: ProtocolParser;

  constructor(
    readonly id: number,
    readonly socket: Socket,
    private readonly exchange: BrokerMessageRouter,
    private readonly limits: ConnectionLimits,
    private readonly isRefused: (name: string) => boolean,
  ) {
    this.outbox = new Outbox(socket, limits.pendingBytesMax);
    this.parser = new ProtocolParser(this, limits.payloadBytesMax);
    socket.setNoDelay(true);
    socket.on('data', (chunk) => this.onData(chunk));
    socket.on('error', (error) => this.close(error.message));
    socket.on('close', () => this.close('closed by the client'));
  }

  get name(): string {
    return this.options.name;
  }

  say(line: string): void {
    this.outbox.text(line);
    this.exchange.flushLater(this);
  }

  deliver(subscription: Subscription, message: PublishedMessage): void {
    this.outbox.message(subscription.sid, message);
    this.exchange.flushLater(this);
    subscription.delivered += 1;
    if (subscription.delivered === subscription.deliveredMax) this.drop(subscription);
    if (this.outbox.isOverLimit) this.fail('Slow Consumer');
  }

  flush(): void {
    if (this.isOpen) this.outbox.flush();
  }

  /** Sends an `-ERR` line to the client and closes the connection. */
  fail(text: string): void {
    if (!this.isOpen) return;
    this.outbox.text(`-ERR '${text}'\r\n`);
    this.outbox.flush();
    this.close(text);
  }

  /** Closes the connection immediately and discards any buffered output. */
  close(reason: string): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    for (const subscription of this.subscriptions.values()) {
      this.exchange.unsubscribe(subscription);
    }
    this.subscriptions.clear();
    this.socket.destroySoon();
    // Destroy the socket of a slow consumer outright. A graceful close waits for unsent data, so it
    // would never finish if the client has stopped reading.
    if (this.outbox.isOverLimit) this.socket.destroy();
    this.exchange.onClosed(this, reason);
  }

  onConnect(json: string): void {
    const options = parseConnect(json);
    if (options === null) throw new ProtocolViolation('Parser Error');
    if (this.isRefused(options.name)) {
      this.socket.resetAndDestroy();
      this.close('turned away');
      return;
    }
    this.options = options;
    this.acknowledge();
  }

  onPing(): void {
    this.say('PONG\r\n');
  }

  onPong(): void {
    this.pingsOut = 0;
  }

  onSub(subject: string, queue: string, sid: string): void {
    if (!isValidSubscriptionSubject(subject)) {
      this.say("-ERR 'Invalid Subject'\r\n");
      return;
    }
    if (this.subscriptions.size >= this.limits.subscriptionsMax) {
      this.say("-ERR 'maximum subscriptions exceeded'\r\n");
      return;
    }
    if (!this.subscriptions.has(sid)) {
      const subscription = new Subscription(this, sid, subject, queue);
      this.subscriptions.set(sid, subscription);
      this.exchange.subscribe(subscription);
    }
    this.acknowledge();
  }

  onUnsub(sid: string, deliveredMax: number): void {
    const subscription = this.subscriptions.get(sid);
    if (subscription !== undefined) {
      subscription.deliveredMax = deliveredMax;
      if (subscription.delivered >= deliveredMax) this.drop(subscription);
    }
    this.acknowledge();
  }

  onPublish(message: PublishedMessage): void {
    if (this.options.pedantic && !isLiteralSubject(message.subject)) {
      this.say("-ERR 'Invalid Publish Subject'\r\n");
    }
    this.exchange.publish(this, message);
    this.acknowledge();
  }

  private onData(chunk: Buffer): void {
    if (!this.isOpen) return;
    try {
      this.parser.push(chunk);
    } catch (error) {
      if (!(error instanceof ProtocolViolation)) throw error;
      this.fail(error.text);
    }
  }

  private drop(subscription: Subscription): void {
    if (this.subscriptions.delete(subscription.sid)) this.exchange.unsubscribe(subscription);
  }

  private acknowledge(): void {
    if (this.options.verbose) this.say('+OK\r\n');
  }
}

function parseConnect(json: string): ConnectOptions | null {
  let given: unknown;
  try {
    given = JSON.parse(json);
  } catch {
    return null;
  }
  if (typeof given !== 'object' || given === null) return null;
  const fields = given as Record<string, unknown>;
  const flag = (key: string, absent: boolean): boolean =>
    typeof fields[key] === 'boolean' ? fields[key] : absent;
  return {
    name: typeof fields['name'] === 'string' ? fields['name'] : '',
    verbose: flag('verbose', DEFAULTS.verbose),
    pedantic: flag('pedantic', DEFAULTS.pedantic),
    echo: flag('echo', DEFAULTS.echo),
    noResponders: flag('no_responders', false) && flag('headers', false),
  };
}

import { randomUUID } from 'node:crypto';
import { createInbox, type Msg, type Subscription } from '@nats-io/transport-node';
import { eventually } from '../../../fixtures/eventually.js';
import { replyOf, type Fields, type Wire } from './wire.js';

type Message = Fields & { readonly event: string };

/** A watch that uses raw NATS messages instead of the client library, and records them. */
export class HandWatch {
  readonly messages: Message[] = [];
  readonly watchId = randomUUID();
  opened: Fields = {};
  private subscription: Subscription | null = null;

  /** If `answers` is true, the watch replies when the service checks that it is alive. */
  constructor(
    private readonly wire: Wire,
    private readonly namespace: string,
    private readonly answers = true,
  ) {}

  async open(from: string, filter: Fields, inbox = createInbox()): Promise<this> {
    const { nats, ledger } = this.wire;
    this.subscription = nats.subscribe(inbox, {
      callback: (_error, message) => this.take(message),
    });
    const request = { watchId: this.watchId, filter, from, inbox };
    this.opened = replyOf(await this.wire.ask(`watch.${this.namespace}`, request));
    ledger.note('watch', from.startsWith('m1.') ? 'from a position' : `from ${from}`);
    return this;
  }

  of(event: string): Message[] {
    return this.messages.filter((message) => message.event === event);
  }

  first(event: string): Promise<Message> {
    return eventually(`${event} of a watch`, () => this.of(event)[0]);
  }

  /** Waits for at least `count` changes and returns them. */
  changes(count: number): Promise<Message[]> {
    return eventually(`${count} changes`, () => {
      const seen = this.of('change');
      return seen.length >= count && seen;
    });
  }

  async close(): Promise<Fields> {
    return replyOf(await this.wire.ask(`watch.${this.namespace}`, { close: this.watchId }));
  }

  leave(): void {
    this.subscription?.unsubscribe();
  }

  private take(message: Msg): void {
    const body = message.json<Message>();
    this.messages.push(body);
    const { event, ...fields } = body;
    this.wire.ledger.note(`watch ${event}`, ...Object.keys(fields));
    if (event === 'change' && body['before'] === undefined) {
      this.wire.ledger.note('watch change without', 'before');
    }
    if (this.answers && message.reply !== undefined && message.reply !== '') message.respond();
  }
}

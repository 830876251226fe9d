import type { NatsConnection } from '@nats-io/transport-node';
import type {
  WireConnection,
  NatsPublishOptions,
  NatsConnectionStatusEvent,
  NatsSubscribeOptions,
  NatsSubscription,
} from '@metad/wire';

interface DeferredSubscription {
  readonly subject: string;
  readonly options: NatsSubscribeOptions | undefined;
  subscription: NatsSubscription | null;
}

const retryMs = 250;

/**
 * A NATS connection whose first attempt failed and which keeps retrying in the background. Until it
 * connects, subscriptions are deferred and published messages are dropped.
 */
export class DeferredConnection implements WireConnection {
  private joined: NatsConnection | null = null;
  private statuses: AsyncIterable<NatsConnectionStatusEvent> | null = null;
  private isOver = false;
  private readonly held = new Set<DeferredSubscription>();
  private readonly joining: Promise<void>;
  private endWait: () => void = () => {};
  failure: unknown;

  /** `failure` is the error of the first connection attempt. */
  constructor(
    private readonly open: () => Promise<NatsConnection>,
    failure: unknown,
  ) {
    this.failure = failure;
    this.joining = this.join();
  }

  get isUp(): boolean {
    return this.joined !== null;
  }

  get info(): WireConnection['info'] {
    return this.joined?.info;
  }

  publish(subject: string, payload?: Uint8Array | string, options?: NatsPublishOptions): void {
    this.joined?.publish(subject, payload, options as object);
  }

  subscribe(subject: string, options?: NatsSubscribeOptions): NatsSubscription {
    if (this.joined !== null) return this.joined.subscribe(subject, options);
    const held: DeferredSubscription = { subject, options, subscription: null };
    this.held.add(held);
    return {
      unsubscribe: () => {
        this.held.delete(held);
        held.subscription?.unsubscribe();
      },
    };
  }

  isClosed(): boolean {
    return this.isOver || this.joined?.isClosed() === true;
  }

  async *status(): AsyncGenerator<NatsConnectionStatusEvent, void, void> {
    await this.joining;
    if (this.statuses === null) return;
    yield { type: 'reconnect' };
    yield* this.statuses;
  }

  async close(): Promise<void> {
    this.isOver = true;
    this.endWait();
    await this.joining;
    await this.joined?.close();
  }

  private async join(): Promise<void> {
    while (!this.isOver) {
      await this.pause(retryMs * (1 + Math.random()));
      if (this.isOver) return;
      try {
        const joined = await this.open();
        this.statuses = joined.status();
        this.joined = joined;
        this.failure = undefined;
        for (const held of this.held) {
          held.subscription = joined.subscribe(held.subject, held.options);
        }
        this.held.clear();
        return;
      } catch (error) {
        this.failure = error;
      }
    }
  }

  private pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.endWait = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}

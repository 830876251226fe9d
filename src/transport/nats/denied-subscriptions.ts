import { takeOverSubscriptions, type SubscriptionControls } from '@metad/foundation';
import {
  PermissionViolationError,
  type NatsConnection,
  type Subscription,
} from '@nats-io/transport-node';
import type { Logger } from '../../common/logger.js';

/** Interval at which denied subscriptions are requested again. */
const retryMs = 1_000;
/** Stands for all subjects when the broker does not say which subscription it has rejected. */
export const UNKNOWN_SUBJECT = '>';
/** Marks a subject to which no client sends, and to which a node subscribes only to test a permission. */
export const PROBE_TOKEN = '$probe';
const TOO_MANY_SUBSCRIPTIONS = /maximum subscriptions exceeded/i;

/**
 * Requests every subscription that the broker denies or revokes again, until the broker accepts it
 * or its owner unsubscribes. Owners see no error, so none of them needs a retry of its own.
 *
 * The NATS client never restores such a subscription. It does not even notice when a configuration
 * reload revokes a queue subscription, because the broker's error does not name the queue.
 */
export class DeniedSubscriptions {
  /** Null if the NATS client is of an unknown version. A denied subject then stays denied. */
  private readonly controls: SubscriptionControls<Subscription> | null;
  /** The subjects that were denied since the last retry began. */
  private denied = new Set<string>();
  /** The subjects of the running retry, for which the broker's answer has not arrived yet. */
  private retried = new Set<string>();
  private isRetrying = false;
  private readonly deniedProbes = new Set<string>();

  constructor(
    private readonly connection: NatsConnection,
    private readonly logger: Pick<Logger, 'info' | 'warn'>,
  ) {
    const warn = (message: string): void => logger.warn(message);
    this.controls = takeOverSubscriptions(connection, isDeniedSubscription, warn);
  }

  /** The subjects on which the node currently receives nothing. */
  get subjects(): string[] {
    return [...new Set([...this.denied, ...this.retried])];
  }

  /** Handles an error from the broker. Returns false if it does not concern a subscription. */
  onError(error: Error): boolean {
    const isDenied = isDeniedSubscription(error);
    if (!isDenied && !TOO_MANY_SUBSCRIPTIONS.test(error.message)) return false;
    const subject = isDenied ? error.subject : UNKNOWN_SUBJECT;
    if (subject.includes(PROBE_TOKEN)) {
      this.deniedProbes.add(subject);
      return true;
    }
    if (!this.denied.has(subject) && !this.retried.has(subject)) {
      this.logger.warn({ subject, error: error.message }, 'subscription failed');
    }
    this.denied.add(subject);
    if (!this.isRetrying && this.controls !== null) void this.retryUntilAccepted(this.controls);
    return true;
  }

  /**
   * Returns those `subjects` to which this node may not subscribe in `queue`. Each must contain
   * `PROBE_TOKEN`. Throws if the connection is lost meanwhile.
   */
  async probe(subjects: readonly string[], queue: string): Promise<string[]> {
    this.deniedProbes.clear();
    for (const subject of subjects) this.connection.subscribe(subject, { queue }).unsubscribe();
    await this.receiveErrors();
    return [...this.deniedProbes];
  }

  /**
   * The broker sends its errors before it answers the flush. The status iterator delivers them to
   * `onError` within the same turn of the event loop.
   */
  private async receiveErrors(): Promise<void> {
    await this.connection.flush();
    await new Promise((resolve) => setImmediate(resolve));
  }

  private async retryUntilAccepted(controls: SubscriptionControls<Subscription>): Promise<void> {
    this.isRetrying = true;
    while (this.denied.size > 0 && !this.connection.isClosed()) {
      await new Promise((resolve) => setTimeout(resolve, retryMs).unref());
      await this.retry(controls);
    }
    this.isRetrying = false;
    if (this.denied.size === 0) this.logger.info('no subscription is denied any more');
  }

  private async retry(controls: SubscriptionControls<Subscription>): Promise<void> {
    const retried = (this.retried = this.denied);
    this.denied = new Set();
    for (const subscription of controls.all()) {
      const isDenied = retried.has(UNKNOWN_SUBJECT) || retried.has(subscription.getSubject());
      if (isDenied && !subscription.isDraining()) controls.request(subscription);
    }
    try {
      await this.receiveErrors();
    } catch {
      // The connection is down, so nothing is known about these subjects yet.
      for (const subject of retried) this.denied.add(subject);
    }
    this.retried = new Set();
  }
}

const isDeniedSubscription = (error: Error): error is PermissionViolationError =>
  error instanceof PermissionViolationError && error.operation === 'subscription';

import type { ClientConnection } from './client-connection.js';
import type { PublishedMessage } from './protocol-parser.js';
import type { Subscription } from './subscription.js';

/**
 * A pending message delivery, which a test's fault rule inspects. `from` and `to` are client names
 * from CONNECT.
 */
export interface PendingMessageDelivery {
  readonly from: string;
  readonly to: string;
  readonly subject: string;
  readonly reply: string;
  readonly bytes: number;
}

/**
 * What a test's fault rule does with a message: deliver it, drop it, hold it until `releaseHeld` is
 * called, or delay it by the given number of milliseconds.
 */
export type DeliveryAction = 'deliver' | 'drop' | 'hold' | number;

/** Maximum number of delayed or held messages. Further messages are dropped and counted. */
const keptMessagesMax = 100_000;

/**
 * Injects network faults between clients in tests. A rule decides whether each message is
 * delivered, dropped, delayed or held. To simulate a route that stalls and recovers, use `hold` and
 * then `releaseHeld`: the held messages arrive in order, as on a real network.
 */
export class DeliveryFaultInjector {
  rule: ((delivery: PendingMessageDelivery) => DeliveryAction) | null = null;
  readonly counts = { dropped: 0, delayed: 0, held: 0 };
  private readonly held: (() => void)[] = [];
  private readonly timers = new Set<NodeJS.Timeout>();

  /**
   * Returns true if the message should be delivered now. Otherwise it has been dropped, delayed or
   * held.
   */
  passes(from: ClientConnection, to: Subscription, message: PublishedMessage): boolean {
    if (this.rule === null) return true;
    const verdict = this.rule({
      from: from.name,
      to: to.client.name,
      subject: message.subject,
      reply: message.reply,
      bytes: message.end - message.start,
    });
    if (verdict === 'deliver' || verdict === 0) return true;
    if (verdict === 'drop' || this.held.length + this.timers.size >= keptMessagesMax) {
      this.counts.dropped += 1;
      return false;
    }
    const later = keep(to, message);
    if (verdict === 'hold') {
      this.counts.held += 1;
      this.held.push(later);
    } else this.delay(later, verdict);
    return false;
  }

  releaseHeld(): void {
    for (const deliver of this.held.splice(0)) deliver();
  }

  /** Removes the fault injection rule and discards all messages that it has delayed or held. */
  clear(): void {
    this.rule = null;
    this.held.length = 0;
    for (const timer of this.timers) clearTimeout(timer);
    this.timers.clear();
  }

  private delay(deliver: () => void, ms: number): void {
    this.counts.delayed += 1;
    const timer = setTimeout(() => {
      this.timers.delete(timer);
      deliver();
    }, ms);
    this.timers.add(timer);
  }
}

/**
 * Copies a message for later delivery, because the parser reuses the message object and its
 * buffers.
 */
function keep(to: Subscription, message: PublishedMessage): () => void {
  const source = Buffer.from(message.source.subarray(message.start, message.end + 2));
  const copy: PublishedMessage = { ...message, source, start: 0, end: source.length - 2 };
  return () => {
    if (to.client.subscriptions.get(to.sid) === to) to.client.deliver(to, copy);
  };
}

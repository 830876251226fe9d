import { withErrorLimit } from '@metad/contract';
import type { NatsConnection } from '@nats-io/transport-node';
import type { z } from 'zod';
import { parseJson } from '@metad/foundation';
import { fitsInto, payloadBytesMaxOf } from './broker-limits.js';

/**
 * Broadcasts best-effort notifications (hints) over NATS to all nodes, including the sender. Hints
 * are not authenticated and may be lost. A receiver may therefore use a hint only to start work
 * earlier that it would do later anyway.
 */
export class BestEffortBroadcaster<Hint> {
  constructor(
    private readonly connection: NatsConnection,
    private readonly subject: string,
    private readonly schema: z.ZodType<Hint>,
  ) {}

  publish(hint: Hint): void {
    const { connection } = this;
    const text = JSON.stringify(hint);
    if (connection.isClosed() || !fitsInto(text, payloadBytesMaxOf(connection))) return;
    connection.publish(this.subject, text);
  }

  /**
   * Subscribes to hints and returns a function that unsubscribes. Malformed messages are ignored,
   * because no node sends them.
   */
  subscribe(listener: (hint: Hint) => void): () => void {
    const subscription = this.connection.subscribe(this.subject, {
      callback: (error, message) => {
        const hint = error ? null : this.read(message.string());
        if (hint !== null) listener(hint);
      },
    });
    return () => subscription.unsubscribe();
  }

  private read(text: string): Hint | null {
    try {
      return withErrorLimit(this.schema).parse(parseJson(text));
    } catch {
      return null;
    }
  }
}

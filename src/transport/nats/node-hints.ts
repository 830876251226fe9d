import type { NatsConnection } from '@nats-io/transport-node';
import type { z } from 'zod';

/**
 * Notes from a node to all nodes of its cluster, itself included, that nobody answers. They are not
 * sealed and may be lost: whoever hears one does only what it would do sooner or later anyway.
 */
export class NodeHints<Hint> {
  constructor(
    private readonly connection: NatsConnection,
    private readonly subject: string,
    private readonly schema: z.ZodType<Hint>,
  ) {}

  tell(hint: Hint): void {
    if (!this.connection.isClosed()) this.connection.publish(this.subject, JSON.stringify(hint));
  }

  /** Returns what ends it. What is no hint is passed over: no node has sent it. */
  hear(listener: (hint: Hint) => void): () => void {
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
      return this.schema.parse(JSON.parse(text));
    } catch {
      return null;
    }
  }
}

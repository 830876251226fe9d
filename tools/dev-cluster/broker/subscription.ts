import type { ClientConnection } from './client-connection.js';

/**
 * A client's subscription. If `deliveredMax` is positive, the subscription ends after that many
 * messages.
 */
export class Subscription {
  delivered = 0;
  deliveredMax = 0;

  constructor(
    readonly client: ClientConnection,
    readonly sid: string,
    readonly subject: string,
    readonly queue: string,
  ) {}
}

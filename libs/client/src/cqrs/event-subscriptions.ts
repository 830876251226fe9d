import { Inject, Injectable } from '@nestjs/common';
import { makeOpaque } from '../opaque.js';
import type { EventSubscriptionStatus } from './event-subscription.js';
import { SubscriptionRegistry } from './subscription-registry.js';

/** Inspects and rebuilds the application's subscriptions. It can be injected in every module. */
@Injectable()
export class EventSubscriptions {
  constructor(
    @Inject(SubscriptionRegistry) private readonly subscriptionRegistry: SubscriptionRegistry,
  ) {}

  async status(name: string): Promise<EventSubscriptionStatus> {
    return this.subscriptionRegistry.find(name).status();
  }

  /**
   * Makes the subscription deliver `HistoryLost`, followed by all past events or, with `from: 'snapshot'`,
   * by all records. If the log turns out to be trimmed, a second `HistoryLost` and the records follow.
   * Throws, before anything is discarded, if one of the events that it needs has no handler.
   *
   * Resolves when the request is stored in the checkpoint. Any instance may then perform the rebuild, and
   * `status` reports its progress. With `wait`, resolves only when the handlers have again received every
   * event that was committed before the call. Only `signal` limits that wait.
   */
  async rebuild(
    name: string,
    options: { readonly wait?: boolean; readonly signal?: AbortSignal } = {},
  ): Promise<void> {
    const subscription = this.subscriptionRegistry.find(name);
    await (options.wait ? subscription.rebuildAndWait(options.signal) : subscription.rebuild());
  }
}

makeOpaque(EventSubscriptions);

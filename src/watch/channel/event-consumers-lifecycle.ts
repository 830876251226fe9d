import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { LifecycleHooks } from '../../common/lifecycle-hooks.js';
import { CONFIGURATION } from '../../common/tokens.js';
import type { Configuration } from '../../config/configuration.js';
import { EventFeed } from './event-feed.js';
import { WatchHub } from './watch-hub.js';

/**
 * Starts and stops the two consumers of newly applied events: `WatchHub`, which serves watches, and
 * `EventFeed`, which publishes events to NATS if it is enabled.
 */
@Injectable()
export class EventConsumersLifecycle implements OnModuleInit {
  constructor(
    private readonly feed: EventFeed,
    private readonly hub: WatchHub,
    private readonly stages: LifecycleHooks,
    @Inject(CONFIGURATION) private readonly configuration: Pick<Configuration, 'hasEventFeed'>,
  ) {}

  onModuleInit(): void {
    const consumers = this.configuration.hasEventFeed ? [this.feed, this.hub] : [this.hub];
    this.stages.add({
      name: 'events',
      start: async () => consumers.forEach((consumer) => consumer.start()),
      stop: async () => consumers.forEach((consumer) => consumer.stop()),
    });
  }
}

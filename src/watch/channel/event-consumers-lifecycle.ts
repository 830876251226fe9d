import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { LifecycleHooks } from '../../common/lifecycle-hooks.js';
import { NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { LocalEntrySource } from '../../events/local-entry-source.js';
import { replayMetrics } from '../../events/replay-metrics.js';
import { MetricsRegistry } from '../../telemetry/metrics-registry.js';
import { EventFeed } from './event-feed.js';
import { WatchHub } from './watch-hub.js';

/**
 * Starts and stops the two consumers of newly applied events: `WatchHub`, which serves watches, and
 * `EventFeed`, which publishes events to NATS if it is enabled. Also registers the
 * metric of log replays.
 */
@Injectable()
export class EventConsumersLifecycle implements OnModuleInit {
  constructor(
    private readonly feed: EventFeed,
    private readonly hub: WatchHub,
    private readonly entrySource: LocalEntrySource,
    private readonly metrics: MetricsRegistry,
    private readonly hooks: LifecycleHooks,
    @Inject(NODE_CONFIGURATION_TOKEN)
    private readonly configuration: Pick<Configuration, 'hasEventFeed'>,
  ) {}

  onModuleInit(): void {
    this.metrics.expose(replayMetrics(this.entrySource.replays));
    const consumers = this.configuration.hasEventFeed ? [this.feed, this.hub] : [this.hub];
    this.hooks.add({
      name: 'events',
      start: async () => consumers.forEach((consumer) => consumer.start()),
      stop: async () => consumers.forEach((consumer) => consumer.stop()),
    });
  }
}

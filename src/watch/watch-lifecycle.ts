import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { LifecycleHooks } from '../common/lifecycle-hooks.js';
import { NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { LocalEntrySource } from '../events/local-entry-source.js';
import { replayMetrics } from '../events/replay-metrics.js';
import { MetricsRegistry } from '../telemetry/metrics-registry.js';
import { EventFeed } from './event-feed.js';
import { WatchHub, WatchService, WatchSessions } from '@metad/reads';
import { watchMetrics } from './watch-metrics.js';

/**
 * Starts and stops the watch service and the two consumers of newly applied events: `WatchHub`, and
 * `EventFeed` if it is enabled. Also registers the metrics of watches and log replays.
 */
@Injectable()
export class WatchLifecycle implements OnModuleInit {
  constructor(
    private readonly feed: EventFeed,
    private readonly hub: WatchHub,
    private readonly service: WatchService,
    private readonly sessions: WatchSessions,
    private readonly entrySource: LocalEntrySource,
    private readonly metrics: MetricsRegistry,
    private readonly hooks: LifecycleHooks,
    @Inject(NODE_CONFIGURATION_TOKEN)
    private readonly configuration: Pick<Configuration, 'hasEventFeed'>,
  ) {}

  onModuleInit(): void {
    this.metrics.expose(replayMetrics(this.entrySource.replays));
    this.metrics.expose(watchMetrics(() => this.sessions.size, this.sessions.resets));
    const consumers = this.configuration.hasEventFeed ? [this.feed, this.hub] : [this.hub];
    this.hooks.add({
      name: 'events',
      start: async () => consumers.forEach((consumer) => consumer.start()),
      stop: async () => consumers.forEach((consumer) => consumer.stop()),
    });
    this.hooks.add({
      name: 'watch',
      start: async () => this.service.start(),
      stop: async () => this.service.stop(),
    });
  }
}

import { Module } from '@nestjs/common';
import { ReadEventsHandler } from './read-events.handler.js';
import { EventFeed } from './channel/event-feed.js';
import { EventConsumersLifecycle } from './channel/event-consumers-lifecycle.js';
import { WatchHub } from './channel/watch-hub.js';
import { InboxDelivery } from './inbox-delivery.js';
import { LocalRecordReader } from './local-record-reader.js';
import { WatchSessions } from './session/watch-sessions.js';
import { WatchConcurrencyLimits } from './session/watch-concurrency-limits.js';
import { SnapshotBarrier } from './snapshot-barrier.js';
import { WatchMessageEncoder } from './watch-message-encoder.js';
import { WatchController } from './watch.controller.js';
import { WatchService } from './watch.service.js';
import { RefusalDelayer } from './refusal-delayer.js';

/**
 * Provides watches, the event feed and the `Catchup` query.
 *
 * Invariants:
 * - A watch receives each partition's matching events in log order, without gaps or duplicates, or
 *   it ends with a `reset` message.
 * - No messages are queued for a slow watcher. It falls behind and later reads from the log, so it
 *   never delays other watchers.
 */
@Module({
  controllers: [WatchController],
  providers: [
    RefusalDelayer,
    ReadEventsHandler,
    EventFeed,
    EventConsumersLifecycle,
    InboxDelivery,
    LocalRecordReader,
    SnapshotBarrier,
    WatchHub,
    WatchMessageEncoder,
    WatchService,
    WatchSessions,
    WatchConcurrencyLimits,
  ],
  exports: [SnapshotBarrier, WatchService],
})
export class WatchModule {}

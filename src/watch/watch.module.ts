import { Module, type OnModuleInit } from '@nestjs/common';
import { QueryEntry } from '../query/query-entry.js';
import { QueryModule } from '../query/query.module.js';
import { Door } from '../transport/door.js';
import { CatchupQuery } from './catchup-query.js';
import { EventFeed } from './channel/event-feed.js';
import { EventsStage } from './channel/events-stage.js';
import { WatchHub } from './channel/watch-hub.js';
import { InboxDelivery } from './inbox-delivery.js';
import { LocalRecords } from './local-records.js';
import { WatchSessions } from './session/watch-sessions.js';
import { WatchShares } from './session/watch-shares.js';
import { WatchMessages } from './watch-message.js';
import { WatchService } from './watch.service.js';

/** Provides watches, the event feed and the `Catchup` query. */
@Module({
  imports: [QueryModule],
  providers: [
    CatchupQuery,
    EventFeed,
    EventsStage,
    InboxDelivery,
    LocalRecords,
    WatchHub,
    WatchMessages,
    WatchService,
    WatchSessions,
    WatchShares,
  ],
  exports: [WatchService],
})
export class WatchModule implements OnModuleInit {
  constructor(
    private readonly door: Door,
    private readonly queries: QueryEntry,
    private readonly watches: WatchService,
    private readonly catchup: CatchupQuery,
  ) {}

  onModuleInit(): void {
    const { door, queries, watches, catchup } = this;
    door.serve('watch', (request) => watches.take(request));
    queries.register('Catchup', (namespace, request) => catchup.execute(namespace, request));
  }
}

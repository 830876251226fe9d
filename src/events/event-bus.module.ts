import { Module } from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import { CqrsModule } from '@nestjs/cqrs';
import { ApplicationEventHandlers } from './application-handlers.js';
import { CommittedEventIdProvider } from './event-ids.js';
import { OrderedEventPublisher } from './ordered-event-publisher.js';

/** Provides Nest's command, query and event buses, with ordered delivery of committed events. */
@Module({
  imports: [
    CqrsModule.forRoot({ eventIdProvider: new CommittedEventIdProvider() }),
    DiscoveryModule,
  ],
  providers: [OrderedEventPublisher, ApplicationEventHandlers],
  exports: [CqrsModule, ApplicationEventHandlers],
})
export class EventBusModule {}

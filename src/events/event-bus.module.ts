import { Module } from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import { CqrsModule } from '@nestjs/cqrs';
import { ApplicationHandlers } from './application-handlers.js';
import { EventIds } from './event-ids.js';
import { OrderedEventPublisher } from './ordered-event-publisher.js';

/** Provides Nest's command, query and event buses, with ordered delivery of committed events. */
@Module({
  imports: [CqrsModule.forRoot({ eventIdProvider: new EventIds() }), DiscoveryModule],
  providers: [OrderedEventPublisher, ApplicationHandlers],
  exports: [CqrsModule, ApplicationHandlers],
})
export class EventBusModule {}

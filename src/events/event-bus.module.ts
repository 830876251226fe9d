import { Module } from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import { CqrsModule } from '@nestjs/cqrs';
import { CommonModule } from '../common/common.module.js';
import { ApplicationHandlers } from './application-handlers.js';
import { EventIds } from './event-ids.js';
import { HandlerCaller } from './handler-caller.js';
import { LostEventCounter } from './lost-event-counter.js';
import { OrderedEventPublisher } from './ordered-event-publisher.js';

/** The only instance of `CqrsModule` in a node. Nest identifies a dynamic module by reference. */
export const NODE_CQRS_MODULE = CqrsModule.forRoot({ eventIdProvider: new EventIds() });

/** Provides Nest's command, query and event buses, with ordered delivery of committed events. */
@Module({
  imports: [NODE_CQRS_MODULE, CommonModule, DiscoveryModule],
  providers: [OrderedEventPublisher, ApplicationHandlers, HandlerCaller, LostEventCounter],
  exports: [CqrsModule, ApplicationHandlers, HandlerCaller, LostEventCounter],
})
export class EventBusModule {}

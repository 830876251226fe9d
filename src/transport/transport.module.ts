import { Module } from '@nestjs/common';
import { LimitsModule } from '../limits/limits.module.js';
import { LinkMonitor } from './nats/link-monitor.js';
import { NatsServerStrategy } from './nats/nats-server.strategy.js';
import { NatsModule } from './nats/nats.module.js';

/** Receives requests over NATS and passes them to the `@MessagePattern` controllers. */
@Module({
  imports: [LimitsModule, NatsModule],
  providers: [NatsServerStrategy, LinkMonitor],
  exports: [LinkMonitor, NatsServerStrategy],
})
export class TransportModule {}

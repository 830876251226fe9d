import { Global, Module } from '@nestjs/common';
import { NatsServerStrategy } from './nats/nats-server.strategy.js';
import { LinkMonitor } from './nats/queue-group/link-monitor.js';

/** Receives requests over NATS and passes them to the `@MessagePattern` controllers. */
@Global()
@Module({
  providers: [NatsServerStrategy, LinkMonitor],
  exports: [NatsServerStrategy, LinkMonitor],
})
export class TransportModule {}

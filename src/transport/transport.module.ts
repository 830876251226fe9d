import { Global, Module } from '@nestjs/common';
import { NatsServerStrategy } from './nats/nats-server.strategy.js';

/** Receives requests over NATS and passes them to the `@MessagePattern` controllers. */
@Global()
@Module({ providers: [NatsServerStrategy], exports: [NatsServerStrategy] })
export class TransportModule {}

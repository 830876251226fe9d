import { ReadModels } from '@metad/client/read-model';
import { NestFactory } from '@nestjs/core';
import { Transport } from '@nestjs/microservices';
import { AppModule } from './app.module.js';

const app = await NestFactory.create(AppModule);
// The login for metad may not subscribe to the service's own subjects, so these have a URL of their own.
const servers = process.env.API_NATS_URL?.split(',');
if (servers)
  app.connectMicroservice({ transport: Transport.NATS, options: { servers, queue: 'volumes' } });
await app.enableShutdownHooks().listen(process.env.PORT ?? 3000, '127.0.0.1');
// A queue group has no readiness probe, so the instance joins it only when its models can answer.
await app.get(ReadModels).whenReady(() => app.startAllMicroservices());

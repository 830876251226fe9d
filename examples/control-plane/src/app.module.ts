import { MetadExceptionFilter } from '@metad/client/nest';
import { MetadataCoordinationModule } from '@metad/client/nest/coordination';
import { Module } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { AppController } from './app.controller.js';
import { Cloud } from './cloud.js';
import { Scheduler } from './scheduler.js';
import { StorageModule } from './storage.module.js';

@Module({
  imports: [StorageModule, MetadataCoordinationModule],
  controllers: [AppController],
  providers: [Scheduler, Cloud, { provide: APP_FILTER, useClass: MetadExceptionFilter }],
})
export class AppModule {}

import { MetadataClientModule, MetadExceptionFilter } from '@metad/client/nest';
import { MetadataCoordinationModule } from '@metad/client/nest/coordination';
import { MetadataReadModelModule } from '@metad/client/read-model';
import { Module } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { TypeOrmModule } from '@nestjs/typeorm';
import { AppController } from './app.controller.js';
import { Cloud, Vm } from './cloud.js';
import { PlacementsController } from './placements.controller.js';
import { Placements } from './placements.js';
import { Scheduler } from './scheduler.js';
import { databaseUrl, namespace, servers } from './settings.js';

@Module({
  imports: [
    MetadataClientModule.forRoot({ servers, namespace }),
    MetadataCoordinationModule,
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: databaseUrl,
      schema: 'public',
      entities: [Vm],
      synchronize: true, // Creates the table of the stand-in cloud.
    }),
    MetadataReadModelModule.forRoot(),
    MetadataReadModelModule.forFeature([Placements]),
  ],
  controllers: [AppController, PlacementsController],
  providers: [
    Scheduler,
    Placements,
    Cloud,
    { provide: APP_FILTER, useClass: MetadExceptionFilter },
  ],
})
export class AppModule {}

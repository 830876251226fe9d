import { Module } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { CqrsModule } from '@nestjs/cqrs';
import { TypeOrmModule } from '@nestjs/typeorm';
import { MetadataCqrsModule, MetadataEventsModule } from '@metad/client/cqrs';
import { MetadataClientModule, MetadExceptionFilter } from '@metad/client/nest';
import { EventCheckpoint, ResourceView, TypeOrmCheckpointStore } from '@metad/client/typeorm';
import { DataSource } from 'typeorm';
import { Arrivals, CountArrivals, ResetAssignmentCountsHandler } from './arrivals.js';
import { NodeLoad } from './node-load.js';
import { PlacementController } from './placement.controller.js';
import { PlacementService } from './placement.service.js';

/** An example service that routes requests according to the placements stored in metad. */
@Module({
  imports: [
    CqrsModule.forRoot(),
    MetadataClientModule.forRootAsync({
      useFactory: () => ({
        servers: process.env['NATS_URL'] ?? 'nats://127.0.0.1:4222',
        namespace: process.env['NAMESPACE'] ?? 'prod',
        strict: true,
        actor: 'placement-consumer',
      }),
    }),
    MetadataCqrsModule.forRoot(),
    MetadataEventsModule.forRootAsync({
      inject: [DataSource],
      useFactory: (database: DataSource) => ({
        name: 'placement-consumer',
        checkpoints: new TypeOrmCheckpointStore(database),
      }),
    }),
    TypeOrmModule.forRootAsync({
      useFactory: () => ({
        type: 'postgres' as const,
        url: process.env['DATABASE_URL'] ?? 'postgres://127.0.0.1:5432/metad',
        entities: [ResourceView, Arrivals, EventCheckpoint],
        synchronize: true, // Creates this service's own tables. Use migrations in production.
      }),
    }),
    TypeOrmModule.forFeature([ResourceView, Arrivals]),
  ],
  controllers: [PlacementController],
  providers: [
    PlacementService,
    NodeLoad,
    CountArrivals,
    ResetAssignmentCountsHandler,
    { provide: APP_FILTER, useClass: MetadExceptionFilter },
  ],
})
export class AppModule {}

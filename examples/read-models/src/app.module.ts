import { MetadataClientModule, MetadExceptionFilter } from '@metad/client/nest';
import { MetadataReadModelModule } from '@metad/client/read-model';
import { Module } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { TypeOrmModule } from '@nestjs/typeorm';
import { AppController } from './app.controller.js';
import { Billing } from './billing.js';
import { Inventory } from './inventory.js';
import { Search } from './search.js';

@Module({
  imports: [
    MetadataClientModule.forRoot({
      servers: (process.env.NATS_URL ?? 'nats://127.0.0.1:4222').split(','),
      namespace: process.env.METAD_NAMESPACE ?? 'prod',
    }),
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: process.env.DATABASE_URL ?? 'postgres://127.0.0.1:5432/metad',
    }),
    MetadataReadModelModule.forRoot(),
    MetadataReadModelModule.forFeature([Inventory, Billing, Search]),
  ],
  controllers: [AppController],
  providers: [Inventory, Billing, Search, { provide: APP_FILTER, useClass: MetadExceptionFilter }],
})
export class AppModule {}

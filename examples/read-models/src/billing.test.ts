import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MetadataClientModule } from '@metad/client/nest';
import {
  getReadModelToken,
  MetadataReadModelModule,
  type ReadModelHandle,
} from '@metad/client/read-model';
import { MemoryMetad } from '@metad/client/testing';
import { Test, type TestingModule } from '@nestjs/testing';
import { TypeOrmModule } from '@nestjs/typeorm';
import { DataSource } from 'typeorm';
import { Billing, Charge } from './billing.js';
import { kinds, VolumeKind } from './metad-kinds.js';

let memory: MemoryMetad;
let app: TestingModule;

beforeEach(async () => {
  memory = new MemoryMetad({ kinds, gathered: '*', now: new Date('2027-01-31T22:00Z') });
  app = await Test.createTestingModule({
    imports: [
      MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire }),
      TypeOrmModule.forRoot({ type: 'postgres', url: process.env.DATABASE_URL }),
      MetadataReadModelModule.forRoot({ schemaPrefix: 'test_' }),
      MetadataReadModelModule.forFeature([Billing]),
    ],
    providers: [Billing],
  }).compile();
  // The model would keep the bills of an earlier test, because the new log cannot replace them.
  await app.get(DataSource).query('DROP SCHEMA IF EXISTS test_billing_v1 CASCADE');
  await app.init();
});

afterEach(async () => {
  await app.close();
  await memory.close();
});

it('divides the hours of a volume among the months', async () => {
  const metad = await memory.client('prod');
  await metad.command('PutCustomer', { customer: 'acme', company: 'Acme' });
  await metad.command('PutDatacenter', { datacenter: 'dub', city: 'Dublin' });
  const volumes = metad.kind(VolumeKind);
  const key = { customer: 'acme', name: 'logs' };
  await volumes.put({ ...key, datacenter: 'dub', sizeGb: 10, description: 'Web logs' });
  await memory.advance(3 * 3_600_000);
  await volumes.patch({ ...key, sizeGb: 50 });
  await memory.advance(3_600_000);
  const { position } = await volumes.delete(key);

  const billing = app.get<ReadModelHandle>(getReadModelToken(Billing));
  await billing.waitFor(position);
  expect(await billing.repository(Charge).find({ order: { month: 'ASC' } })).toMatchObject([
    { month: '2027-01', gbHours: 20 },
    { month: '2027-02', gbHours: 60 },
  ]);
});

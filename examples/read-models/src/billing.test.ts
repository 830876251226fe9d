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
import { kinds } from './metad-kinds.js';

let memory: MemoryMetad;
let app: TestingModule;

beforeEach(async () => {
  memory = new MemoryMetad({ kinds, now: new Date('2027-01-31T22:00Z') });
  app = await Test.createTestingModule({
    imports: [
      MetadataClientModule.forRoot({ namespace: 'fleet', ...memory.wire }),
      TypeOrmModule.forRoot({ type: 'postgres', url: process.env.DATABASE_URL }),
      MetadataReadModelModule.forRoot({ schemaPrefix: 'test_' }),
      MetadataReadModelModule.forFeature([Billing]),
    ],
    providers: [Billing],
  }).compile();
  // The model would keep the bills of an earlier test, because the new log cannot replace them.
  await app.get(DataSource).query('DROP SCHEMA IF EXISTS test_bill_v1 CASCADE');
  await app.init();
});

afterEach(async () => {
  await app.close();
  await memory.close();
});

it('divides the hours of each customer among the months', async () => {
  const [acme, globex] = [await memory.client('c-acme'), await memory.client('c-globex')];
  const key = { project: 'main', name: 'logs' };
  for (const customer of [acme, globex]) {
    await customer.command('PutProject', { project: 'main' });
    await customer.command('CreateVolume', { ...key, gb: 10, description: 'Web logs' });
  }
  await memory.advance(3_600_000);
  const early = await globex.command('DeleteVolume', key);
  await memory.advance(2 * 3_600_000);
  await acme.command('GrowVolume', { ...key, gb: 40 });
  await memory.advance(3_600_000);
  const late = await acme.command('DeleteVolume', key);

  const billing = app.get<ReadModelHandle>(getReadModelToken(Billing));
  for (const { position } of [early, late]) await billing.waitFor(position);
  const order = { namespace: 'ASC', month: 'ASC' } as const;
  expect(await billing.repository(Charge).find({ order })).toMatchObject([
    { namespace: 'c-acme', month: '2027-01', gbHours: 20 },
    { namespace: 'c-acme', month: '2027-02', gbHours: 60 },
    { namespace: 'c-globex', month: '2027-01', gbHours: 10 },
  ]);
});

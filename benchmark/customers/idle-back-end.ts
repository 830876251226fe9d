import 'reflect-metadata';
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventsHandler } from '@nestjs/cqrs';
import { DataSource, EntitySchema } from 'typeorm';
import type { ChangeMessage, MetadClient } from '@metad/client';
import { METADATA_CLIENT, MetadataClientModule } from '@metad/client/nest';
import { MetadataReadModelModule, ReadModel, type Tables } from '@metad/client/read-model';
import { eventually } from '../../test/cluster/process/child.js';
import { declarations } from '../peers/metad/records.js';
import type { MetadServers } from '../peers/metad/servers.js';
import { backEndOptions, INBOX_PREFIXES } from './clients.js';

const catchUpMsMax = 120_000;

/** Stands for the class that `eventsOf` would create from a generated declaration. */
class WorkloadChanged {
  static readonly happens = 'WorkloadChanged';
  static readonly declaration = { kind: 'workload' };
  constructor(
    readonly data: object,
    readonly change: ChangeMessage,
  ) {}
}

const Customer = new EntitySchema<{ namespace: string }>({
  name: 'customer',
  columns: { namespace: { type: 'text', primary: true } },
});

/**
 * Starts an instance with one reconciler and one read model, which both work over all namespaces. Returns
 * the log entries per second that the cluster writes once both have handled all customers.
 */
export async function measureIdleEntries(
  servers: MetadServers,
  url: string,
  customers: number,
  seconds: number,
): Promise<number> {
  const [billed, reconciled] = [new Set<string>(), new Set<string>()];

  @ReadModel({ name: 'bill', version: 1, entities: [Customer], needs: 'history', over: '_all' })
  @EventsHandler(WorkloadChanged)
  class Bill {
    handle({ change: { namespace } }: WorkloadChanged, tables: Tables): void {
      tables.put(Customer, { namespace });
      billed.add(namespace);
    }

    onErased(): void {}

    onNamespaceErased(): void {}
  }

  const dataSource = await new DataSource({ type: 'postgres', url }).initialize();
  @Module({
    imports: [
      MetadataClientModule.forRoot(backEndOptions(servers, INBOX_PREFIXES['one inbox'])),
      MetadataReadModelModule.forRoot({ dataSource }),
      MetadataReadModelModule.forFeature([Bill]),
    ],
    providers: [Bill],
  })
  class Application {}
  const app = await NestFactory.createApplicationContext(Application, {
    logger: ['error'],
    abortOnError: false,
  });
  const reconciler = app.get<MetadClient>(METADATA_CLIENT).reconcile(
    declarations.workload,
    { name: 'provision', over: '_all', concurrency: 256 },
    {
      async reconcile({ namespace, data }) {
        reconciled.add(namespace);
        return { status: { node: data.node } };
      },
    },
  );
  try {
    const hasAll = (): true | null => Math.min(billed.size, reconciled.size) >= customers || null;
    await eventually('the back end to catch up', async () => hasAll(), catchUpMsMax);
    await reconciler.idle();
    // Up to 10 s after its last command, each partition still logs an entry that compares its replicas.
    await sleep(12_000);
    const before = await countEntries(servers);
    await sleep(seconds * 1_000);
    const entries = (await countEntries(servers)) - before;
    assert.deepEqual([billed.size, reconciled.size], [customers, customers]);
    return Math.round((entries / seconds) * 100) / 100;
  } finally {
    await reconciler.close();
    await app.close();
    await dataSource.destroy();
  }
}

async function countEntries(servers: MetadServers): Promise<number> {
  const reply = await servers.admin('n1', 'partition', 'describe');
  const { items } = reply as { items: readonly { lastIndex: number }[] };
  return items.reduce((sum, { lastIndex }) => sum + lastIndex, 0);
}

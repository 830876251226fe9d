/** A back end with one read model over all namespaces, which runs on the client of any build. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as NestCommon from '@nestjs/common';
import type * as NestCore from '@nestjs/core';
import type * as NestCqrs from '@nestjs/cqrs';
import type * as TypeOrm from 'typeorm';
import type { ChangeMessage, MetadClient } from '@metad/client';
import type * as ClientCqrs from '@metad/client/cqrs';
import type * as ClientNest from '@metad/client/nest';
import type * as ClientReadModel from '@metad/client/read-model';
import { PostgresServer } from '../../test/cluster/process/postgres-server.js';
import type { Build } from '../../test/cluster/process/release-builds.js';
import type { VersusOptions } from '../measures/versus.js';
import { startMetad } from '../peers/metad/servers.js';
import { connectBackEnd, INBOX_PREFIXES } from './clients.js';

const databasePort = 20535;

export interface BillServers {
  readonly metad: MetadClient;
  readonly natsUrl: string;
  readonly databaseUrl: string;
}

/** Runs `work` on three nodes that gather every namespace, and a database that only the back end uses. */
export async function withBillServers<T>(
  options: VersusOptions,
  work: (servers: BillServers) => Promise<T>,
): Promise<T> {
  const servers = await startMetad({
    ...options,
    projections: false,
    kind: 'resource',
    environment: { METAD_INBOX_PREFIX: '_INBOX.{namespace}' },
  });
  let database: PostgresServer | undefined;
  let metad: MetadClient | undefined;
  try {
    const directory = join(options.directory, 'pg');
    database = await PostgresServer.start({ directory, port: databasePort });
    metad = await connectBackEnd(servers, INBOX_PREFIXES['one inbox']);
    return await work({ metad, natsUrl: servers.natsUrl, databaseUrl: database.url });
  } finally {
    await metad?.close();
    await Promise.all([database?.stop(), servers.stop()]);
  }
}

let assignments = 0;

/** Causes one event of the bill, and returns its position. */
export async function assign(metad: MetadClient, customer: string, resource = 0): Promise<string> {
  const data = { tenantId: 't', resourceId: `r${resource}`, node: `n${(assignments += 1)}` };
  return (await metad.in(customer).command('AssignResource', data, { brief: true })).position;
}

export interface BillOptions {
  readonly schemaPrefix: string;
  readonly isolate: boolean;
  /** Is called before each event, and may wait or throw. */
  readonly beforeEvent?: (customer: string) => Promise<void>;
}

export interface RunningBill {
  readonly handle: ClientReadModel.ReadModelHandle;
  /** Returns the number of events that the tables contain. */
  countEvents(): Promise<number>;
  close(): Promise<void>;
}

/** Starts an instance whose handler reads and writes one row for each event, and waits until it is ready. */
export async function startBill(
  build: Build,
  { natsUrl, databaseUrl }: BillServers,
  { schemaPrefix, isolate, beforeEvent }: BillOptions,
): Promise<RunningBill> {
  const buildRequire = createRequire(join(build.root, 'package.json'));
  const load = <T>(name: string): Promise<T> =>
    import(pathToFileURL(buildRequire.resolve(name)).href) as Promise<T>;
  const loadClient = <T>(folder: string): Promise<T> =>
    load(`./dist/libs/client/src/${folder}/index.js`);
  await load('reflect-metadata');
  const { Module } = await load<typeof NestCommon>('@nestjs/common');
  const { NestFactory } = await load<typeof NestCore>('@nestjs/core');
  const { EventsHandler } = await load<typeof NestCqrs>('@nestjs/cqrs');
  const { DataSource, EntitySchema } = await load<typeof TypeOrm>('typeorm');
  const { ResourceAssigned } = await loadClient<typeof ClientCqrs>('cqrs');
  const { MetadataClientModule } = await loadClient<typeof ClientNest>('nest');
  const { getReadModelToken, MetadataReadModelModule, ReadModel } =
    await loadClient<typeof ClientReadModel>('read-model');

  const Line = new EntitySchema<{ namespace: string; id: string; count: number }>({
    name: 'line',
    columns: {
      namespace: { type: 'text', primary: true },
      id: { type: 'text', primary: true },
      count: { type: 'integer' },
    },
  });

  @ReadModel({
    name: 'bill',
    version: 1,
    entities: [Line],
    needs: 'history',
    over: '_all',
    isolate,
  })
  @EventsHandler(ResourceAssigned)
  class Bill {
    async handle(
      { change: { namespace, id } }: { readonly change: ChangeMessage },
      tables: ClientReadModel.Tables,
    ): Promise<void> {
      if (beforeEvent) await beforeEvent(namespace);
      const { count = 0 } = (await tables.get(Line, { namespace, id })) ?? {};
      tables.put(Line, { namespace, id, count: count + 1 });
    }

    onErased(): void {}

    onNamespaceErased(): void {}
  }

  const dataSource = await new DataSource({ type: 'postgres', url: databaseUrl }).initialize();
  const inboxPrefix = INBOX_PREFIXES['one inbox'];
  @Module({
    imports: [
      MetadataClientModule.forRoot({ servers: natsUrl, namespace: 'fleet', inboxPrefix }),
      MetadataReadModelModule.forRoot({ dataSource, schemaPrefix }),
      MetadataReadModelModule.forFeature([Bill]),
    ],
    providers: [Bill],
  })
  class Application {}
  const app = await NestFactory.createApplicationContext(Application, {
    logger: false,
    abortOnError: false,
  });
  const handle = app.get<ClientReadModel.ReadModelHandle>(getReadModelToken(Bill));
  await handle.ready();
  return {
    handle,
    countEvents: async () => (await handle.repository(Line).sum('count')) ?? 0,
    close: () => app.close().then(() => dataSource.destroy()),
  };
}

/** The Nest applications of the benchmark. Those with tables read and write two rows for each event. */
import 'reflect-metadata';
import { Module, type INestApplicationContext, type ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventsHandler } from '@nestjs/cqrs';
import { DataSource, EntitySchema } from 'typeorm';
import type { ChangeMessage } from '@metad/client';
import { MetadataEventsModule, type CheckpointStore } from '@metad/client/cqrs';
import { MetadataClientModule } from '@metad/client/nest';
import {
  getReadModelToken,
  MetadataReadModelModule,
  ReadModel,
  type MetadataReadModelOptions,
  type ReadModelHandle,
  type Tables,
} from '@metad/client/read-model';
import { EventCheckpoint, repositoryInCheckpointTransaction } from '@metad/client/typeorm';

/** Stands for the class that `eventsOf` would create from a generated declaration. */
class PlacementChanged {
  static readonly happens = 'PlacementChanged';
  static readonly declaration = { kind: 'placement' };
  constructor(
    readonly data: { readonly tenant: string; readonly cell: string },
    readonly change: ChangeMessage,
  ) {}
}

interface Count {
  id: string;
  count: number;
}

const countsNamed = (name: string): EntitySchema<Count> =>
  new EntitySchema<Count>({
    name,
    columns: { id: { type: 'text', primary: true }, count: { type: 'integer' } },
  });

export const TenantMoves = countsNamed('tenant_moves');
const CellArrivals = countsNamed('cell_arrivals');

const rowsOf = ({ data }: PlacementChanged) =>
  [
    [TenantMoves, data.tenant],
    [CellArrivals, data.cell],
  ] as const;

async function start(
  servers: string,
  { imports = [], providers = [] }: ModuleMetadata,
): Promise<INestApplicationContext> {
  const client = MetadataClientModule.forRoot({ servers, namespace: 'prod' });
  @Module({ imports: [client, ...imports], providers })
  class Application {}
  return NestFactory.createApplicationContext(Application, {
    logger: ['error'],
    abortOnError: false,
  });
}

export interface RunningModel {
  readonly handle: ReadModelHandle;
  close(): Promise<void>;
}

/** Starts an instance with a read model. `onEvent` is called after each event. */
export async function startReadModel(
  servers: string,
  url: string,
  options: MetadataReadModelOptions,
  onEvent: () => void = () => {},
): Promise<RunningModel> {
  @ReadModel({ name: 'moves', version: 1, entities: [TenantMoves, CellArrivals], needs: 'history' })
  @EventsHandler(PlacementChanged)
  class Moves {
    async handle(event: PlacementChanged, tables: Tables): Promise<void> {
      for (const [entity, id] of rowsOf(event)) {
        const { count = 0 } = (await tables.get(entity, { id })) ?? {};
        tables.put(entity, { id, count: count + 1 });
      }
      onEvent();
    }

    onErased(): void {}
  }
  const dataSource = await new DataSource({ type: 'postgres', url }).initialize();
  const root = MetadataReadModelModule.forRoot({ ...options, dataSource });
  const imports = [root, MetadataReadModelModule.forFeature([Moves])];
  const app = await start(servers, { imports, providers: [Moves] });
  const handle = app.get<ReadModelHandle>(getReadModelToken(Moves));
  return { handle, close: () => app.close().then(() => dataSource.destroy()) };
}

/** Returns a data source with empty tables for a subscription. */
export async function createSubscriptionTables(url: string): Promise<DataSource> {
  const entities = [TenantMoves, CellArrivals, EventCheckpoint];
  const database = await new DataSource({
    type: 'postgres',
    url,
    schema: 'subscription',
    entities,
  }).initialize();
  await database.query('DROP SCHEMA IF EXISTS subscription CASCADE; CREATE SCHEMA subscription');
  await database.synchronize();
  return database;
}

/** Starts a subscription at the start of the log. Without a database, its handler does nothing. */
export function startSubscription(
  servers: string,
  options: { readonly checkpoints: CheckpointStore; readonly batchSize: number },
  database: DataSource | null,
  onEvent: () => void,
): Promise<INestApplicationContext> {
  @EventsHandler(PlacementChanged)
  class Moves {
    async handle(event: PlacementChanged): Promise<void> {
      for (const [entity, id] of rowsOf(event)) {
        if (database === null) break;
        const counts = repositoryInCheckpointTransaction(database.getRepository(entity));
        const { count = 0 } = (await counts.findOneBy({ id })) ?? {};
        await counts.save({ id, count: count + 1 });
      }
      onEvent();
    }
  }
  const imports = [MetadataEventsModule.forRoot({ ...options, name: 'moves', from: 'start' })];
  return start(servers, { imports, providers: [Moves] });
}

// Runs read models in Nest applications, on `MemoryMetad` and a real PostgreSQL.
import 'reflect-metadata';
import { afterAll, afterEach, beforeAll, beforeEach } from '@jest/globals';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CqrsModule, EventsHandler } from '@nestjs/cqrs';
import { TypeOrmModule } from '@nestjs/typeorm';
import { Column, Entity, Index, PrimaryColumn } from 'typeorm';
import {
  OwnershipClaimed,
  OwnershipExpired,
  OwnershipReleased,
  OwnershipRenewed,
  OwnershipTransferred,
  ResourceAssigned,
  ResourceReleased,
} from '@metad/client/cqrs';
import { MetadataClientModule } from '@metad/client/nest';
import { getReadModelToken, MetadataReadModelModule, ReadModel } from '@metad/client/read-model';
import { MemoryMetad } from '@metad/client/testing';
import { rejectUnknownOptions } from '../../../cluster/process/unknown-options.js';
import { eventually } from '../../../fixtures/eventually.js';
import { execute, openTestDatabase } from '../../../fixtures/test-database.js';

/** How often a resource has been assigned, and where it was last. */
@Entity()
export class Assignment {
  @PrimaryColumn('text') id: string;
  @Index() @Column('varchar', { length: 8 }) node: string;
  @Column('integer') count: number;
}

/** Returns a new class of a `history` model. `hooks.before` runs before each event, and may throw. */
export function historyModel({
  version = 1,
  hasOnBase = true,
  hooks = {} as any,
  ...unknown
} = {}) {
  rejectUnknownOptions(unknown);
  @ReadModel({ name: 'moves', version, entities: [Assignment], needs: 'history' })
  @EventsHandler(ResourceAssigned)
  class Moves {
    async handle(event, tables) {
      await hooks.before?.(event);
      const { id } = event.change;
      const count = ((await tables.get(Assignment, { id }))?.count ?? 0) + 1;
      tables.put(Assignment, { id, node: event.data.node, count });
    }

    onErased({ id }, tables) {
      tables.delete(Assignment, { id });
    }
  }
  if (hasOnBase) {
    Moves.prototype['onBase'] = ({ id, data }, _horizon, tables) =>
      tables.put(Assignment, { id, node: data.node, count: 0 });
  }
  return Moves;
}

export const RESOURCE_EVENTS = [
  ResourceAssigned,
  ResourceReleased,
  OwnershipClaimed,
  OwnershipRenewed,
  OwnershipTransferred,
  OwnershipReleased,
  OwnershipExpired,
];

export function recordsModel() {
  @ReadModel({ name: 'current', version: 1, entities: [Assignment], needs: 'records' })
  @EventsHandler(...RESOURCE_EVENTS)
  class Current {
    handle({ change: { id, record } }, tables) {
      if (record === null) tables.delete(Assignment, { id });
      else tables.put(Assignment, { id, node: record.data.node, count: 1 });
    }
  }
  return Current;
}

/** Registers the hooks that give each test an empty cluster and database. */
export function useModelRig(memoryOptions = {}) {
  let database;
  let apps = [];
  const rig = {
    memory: null as MemoryMetad,
    client: null,
    warnings: [] as string[],
    errors: [] as string[],
    url: (): string => database.url,
    sql: (text: string) => execute(database.url, text),

    /** Starts an instance of an application, and returns the handle of its model. */
    async start(
      model,
      {
        options = {},
        imports = [],
        providers = [model],
        namespace = 'prod',
        typeOrm = {},
        connection = rig.memory.wire as object,
        ...unknown
      } = {},
    ) {
      rejectUnknownOptions(unknown);
      @Module({
        imports: [
          // Nest 10 has no `forRoot`.
          CqrsModule.forRoot?.() ?? CqrsModule,
          TypeOrmModule.forRoot({ type: 'postgres', url: database.url, ...typeOrm }),
          MetadataClientModule.forRoot({ namespace, ...connection }),
          MetadataReadModelModule.forRoot({ backoff: { baseMs: 5, capMs: 500 }, ...options }),
          MetadataReadModelModule.forFeature([model]),
          ...imports,
        ],
        providers,
      })
      class Application {}
      const logger = {
        log() {},
        // TypeORM warns of the second instance's data source.
        warn: (text, context) => context === 'MetadataReadModelModule' && rig.warnings.push(text),
        error: (text) => rig.errors.push(text),
      };
      const app = await NestFactory.createApplicationContext(Application, {
        logger,
        abortOnError: false,
      });
      apps.push(app);
      return Object.assign(app.get(getReadModelToken(model)), { app });
    },

    async stop({ app }) {
      apps = apps.filter((other) => other !== app);
      await app.close();
    },

    /** Each argument is `resource@node`. Returns the position of the last write. */
    async assign(...assignments: string[]): Promise<string> {
      let position;
      for (const [resourceId, node] of assignments.map((one) => one.split('@'))) {
        const data = { tenantId: resourceId, resourceId, node };
        ({ position } = await rig.client.command('AssignResource', data));
      }
      return position;
    },

    async release(resourceId: string): Promise<string> {
      const data = { tenantId: resourceId, resourceId };
      return (await rig.client.command('ReleaseResource', data)).position;
    },
  };

  beforeAll(async () => void (database = await openTestDatabase()));
  afterAll(() => database.close());
  beforeEach(async () => {
    rig.memory = new MemoryMetad({ gathered: 'none', ...memoryOptions });
    rig.client = await rig.memory.client('prod');
    [rig.warnings, rig.errors] = [[], []];
  });
  afterEach(async () => {
    for (const app of apps.splice(0)) await app.close();
    await rig.memory.close();
    const schemas = await rig.sql(
      `SELECT nspname FROM pg_namespace WHERE nspname !~ '^(pg_|information_)'`,
    );
    const drops = schemas.map(({ nspname }) => `DROP SCHEMA "${nspname}" CASCADE;`);
    await rig.sql(`${drops.join('')} CREATE SCHEMA public`);
  });
  return rig;
}

/** Returns the live rows as `resource@node*count`. */
export async function rowsOf(handle): Promise<string[]> {
  const rows = await handle.repository(Assignment).find({ order: { id: 'ASC' } });
  return rows.map(({ id, node, count }) => `${id.split('/')[0]}@${node}*${count}`);
}

export const untilState = (handle, state: string) =>
  eventually(`the model is ${state}`, async () => {
    const status = await handle.status();
    return status.state === state && (state !== 'following' || status.lag === 0) && status;
  });

import 'reflect-metadata';
import type { INestApplication } from '@nestjs/common';
import { CommandBus, CqrsModule, QueryBus } from '@nestjs/cqrs';
import { Test } from '@nestjs/testing';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BUILT_IN_DECLARATIONS, defineKind, queryNames } from '@metad/kinds';
import type { Queries } from '../kinds/catalog.js';
import { MetadataClientModule } from '../nest/index.js';
import { MemoryBroker, type JsonMessageBody } from '../testing/index.js';
import * as commands from './commands.js';
import * as events from './events.js';
import * as entry from './index.js';
import { AssignResource, commandsOf, GetResource, MetadataCqrsModule, queriesOf } from './index.js';
import * as queries from './queries.js';

const pool = defineKind({
  kind: 'gpu-pool',
  about: 'Pools',
  key: ['region', 'pool'],
  partitionKey: 'gpu-pools/{region}',
  fields: { size: { type: 'integer' } },
  commands: { PutGpuPool: 'put' },
  events: { GpuPoolPut: 'put' },
});
const { PutGpuPool } = commandsOf(pool);
const { GetGpuPool } = queriesOf(pool);

const resource = { tenantId: 'acme', resourceId: 'db-1' };
const standing = { position: 'm1.a.1.7', lagMs: 0 };
let app: INestApplication;
let sent: { readonly subject: string; readonly body: JsonMessageBody }[];

beforeEach(async () => {
  const broker = new MemoryBroker();
  sent = [];
  broker.answer('metad.v1.cmd.*.*', (body, subject) => {
    sent.push({ subject, body });
    return { outcome: 'applied', version: 7, events: [], record: null, ...standing };
  });
  broker.answer('metad.v1.query.*.*', (body, subject) => {
    sent.push({ subject, body });
    return { item: { data: { node: 'node-a' } }, ...standing };
  });
  const client = { namespace: 'prod', connection: broker.connect(), routing: 'any' as const };
  const module = await Test.createTestingModule({
    imports: [
      CqrsModule.forRoot(),
      MetadataClientModule.forRoot(client),
      MetadataCqrsModule.forRoot({ kinds: [pool] }),
    ],
  }).compile();
  app = module.createNestApplication({ logger: false });
  await app.init();
});
afterEach(() => app.close());

describe('the buses of @nestjs/cqrs', () => {
  it('send a command with its options, and give its typed reply', async () => {
    const command = new AssignResource({ ...resource, node: 'b' }, { expect: { node: 'a' } });
    const { outcome, position } = await app.get(CommandBus).execute(command);
    expect([outcome, position]).toEqual(['applied', standing.position]);
    expect(sent).toMatchObject([
      {
        subject: 'metad.v1.cmd.prod.AssignResource',
        body: { data: { ...resource, node: 'b' }, expect: { node: 'a' } },
      },
    ]);
  });

  it('run a query, also in another namespace', async () => {
    const query = new GetResource(resource, { namespace: 'test', consistency: 'any' });
    const { item } = await app.get(QueryBus).execute(query);
    const node: string = item.data.node;
    expect(node).toBe('node-a');
    const [{ subject, body } = {}] = sent;
    expect(subject).toBe('metad.v1.query.test.GetResource');
    expect(body).toMatchObject({ params: resource, consistency: 'any' });
  });

  it('take declared kinds, typed by their declarations', async () => {
    const name = { region: 'eu-1', pool: 'a100' };
    await app.get(CommandBus).execute(new PutGpuPool({ ...name, size: 8 }));
    const { item } = await app.get(QueryBus).execute(new GetGpuPool(name));
    const size: number | undefined = item.data.size;
    expect(size).toBeUndefined();
    expect(sent.map(({ subject }) => subject.split('.').at(-1))).toEqual([
      'PutGpuPool',
      'GetGpuPool',
    ]);
  });
});

/** Queries that lack a class, and classes that lack a query. */
type Unlike = Exclude<keyof Queries, keyof typeof queries>;

describe('the classes', () => {
  const namesOf = (classes: object): readonly string[] => Object.keys(classes).sort();

  it('match the catalog of commands, queries and events', () => {
    const declared = (what: 'commands' | 'events') =>
      BUILT_IN_DECLARATIONS.flatMap((kind) => Object.keys(kind[what]));
    expect(namesOf(commands)).toEqual([...declared('commands'), 'Batch'].sort());
    expect(namesOf(events)).toEqual(declared('events').sort());
    // The compiler error lists any mismatches.
    const unlike: [Unlike] extends [never] ? 'none' : Unlike = 'none';
    expect(unlike).toBe('none');
    const derived = BUILT_IN_DECLARATIONS.map((kind) => queryNames(kind).get);
    expect(namesOf(queries)).toEqual(expect.arrayContaining(derived));
  });

  it('are exported, and named after the message that they send', () => {
    for (const [name, type] of Object.entries({ ...commands, ...queries, ...events })) {
      expect(entry).toHaveProperty(name, type);
      expect(Object.getPrototypeOf(type)).toHaveProperty('name', name);
    }
  });
});

/** Uses every Nest helper of the client in a service that is called over HTTP or over NATS. */
import 'reflect-metadata';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Body, Controller, Inject, Module, Post } from '@nestjs/common';
import { APP_FILTER, NestFactory } from '@nestjs/core';
import { CommandBus, CqrsModule, EventsHandler, QueryBus } from '@nestjs/cqrs';
import {
  ClientNats,
  EventPattern,
  MessagePattern,
  Payload,
  Transport,
} from '@nestjs/microservices';
import { TenantKind } from '@metad/client';
import { defer, lastValueFrom } from 'rxjs';
import * as cqrs from '../../../libs/client/src/cqrs/index.js';
import * as coordination from '../../../libs/client/src/nest/coordination/index.js';
import * as nest from '../../../libs/client/src/nest/index.js';
import { TestCluster, type SharedCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';

let cluster: SharedCluster;
let proxy: ClientNats;
beforeAll(async () => {
  cluster = await TestCluster.shared();
  proxy = new ClientNats({ servers: [cluster.broker.url] });
  await eventually('the client connects', () => proxy.connect());
});
afterAll(async () => {
  await proxy.close();
  await cluster.close();
});

function defineService(namespace: string, seen: string[]) {
  @Controller()
  class Tenants {
    @Inject(CommandBus) commands;
    @Inject(QueryBus) queries;
    @Inject(cqrs.EventSubscriptions) subscriptions;
    @nest.InjectMetadataClient() metad;
    @nest.InjectKind(TenantKind) tenants;

    private readonly actions = {
      place: (tenantId) => this.commands.execute(new cqrs.PlaceTenant({ tenantId, cell: 'eu' })),
      bus: (tenantId) => this.queries.execute(new cqrs.GetTenant({ tenantId })),
      client: (tenantId) => this.metad.query('GetTenant', { tenantId }),
      observable: (tenantId) => defer(() => this.actions.bus(tenantId)),
      transaction: (id) =>
        this.commands.execute(new cqrs.Transaction([this.tenants.steps.get(id)])),
      mistake: () => this.metad.query('GetNothing', {}),
      status: () => this.subscriptions.status('tenants'),
      rebuild: () => this.subscriptions.rebuild('tenants', { wait: true }).then(() => ({})),
    };

    @Post()
    overHttp(@Body() { action, id }) {
      return this.actions[action](id);
    }

    @MessagePattern(`${namespace}.call`)
    overNats(@Payload() { action, id }) {
      return this.actions[action](id);
    }

    @EventPattern(`${namespace}.event`)
    onEvent(@Payload() id) {
      return this.actions.bus(id);
    }
  }

  @EventsHandler(cqrs.TenantPlaced, cqrs.HistoryLost)
  @coordination.Reconciler('tenant', { name: 'tenants' })
  class Worker {
    handle(event) {
      if (event instanceof cqrs.TenantPlaced) seen.push(event.isReplay ? 'replayed' : 'placed');
    }

    reconcile() {
      seen.push('reconciled');
    }

    @coordination.OnElected('leader')
    @coordination.ShardHandler({ map: 'orders', service: 'workers', instance: 'a' })
    async hold({ shard, signal }) {
      seen.push(shard ? 'sharded' : 'elected');
      await once(signal, 'abort');
    }
  }

  const { url: servers, prefix: subjectPrefix } = cluster.broker;
  const checkpoints = new cqrs.MemoryCheckpointStore();
  @Module({
    imports: [
      CqrsModule.forRoot(),
      nest.MetadataClientModule.forRoot({
        servers,
        subjectPrefix,
        namespace,
        timeoutMs: patienceMs,
      }),
      nest.MetadataClientModule.forFeature([TenantKind]),
      cqrs.MetadataCqrsModule.forRoot(),
      cqrs.MetadataEventsModule.forRoot({ name: 'tenants', checkpoints }),
      coordination.MetadataCoordinationModule,
    ],
    controllers: [Tenants],
    providers: [Worker, { provide: APP_FILTER, useClass: nest.MetadExceptionFilter }],
  })
  class Service {}
  return Service;
}

describe.each(['http', 'microservice', 'hybrid'])('a Nest application of type %s', (type) => {
  const seen: string[] = [];
  const warnings: string[] = [];
  let namespace: string;
  let app;

  async function call(action: string, id?: string) {
    if (type !== 'http') return lastValueFrom(proxy.send(`${namespace}.call`, { action, id }));
    const response = await fetch(await app.getUrl(), {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ action, id }),
    });
    const body = await response.json();
    if (!response.ok) throw Object.assign(new Error(), body, { statusCode: response.status });
    return body;
  }

  beforeAll(async () => {
    namespace = `${cluster.namespace}-${type}`;
    const shards = [{ shardId: 's0', start: '', end: '', node: 'unassigned' }];
    await cluster.client
      .in(namespace)
      .command('CreateShardMap', { map: 'orders', keyspace: 'range', shards });
    const service = defineService(namespace, seen);
    const logger = { log() {}, error() {}, warn: (text) => warnings.push(text) };
    const options = { logger, abortOnError: false };
    const nats = { transport: Transport.NATS, options: { servers: [cluster.broker.url] } };
    if (type === 'microservice') {
      app = await NestFactory.createMicroservice(service, { ...nats, ...options });
      await app.listen();
    } else {
      app = await NestFactory.create(service, options);
      if (type === 'hybrid') app.connectMicroservice(nats, { inheritAppConfig: true });
      await app.startAllMicroservices();
      await app.listen(0, '127.0.0.1');
    }
    await eventually('the subscription follows', async () => (await call('status')).position);
    await call('place', 'acme');
  });
  afterAll(() => app.close());

  it.each(['bus', 'client', 'observable'])('answers a lookup through the %s', async (action) => {
    expect(await call(action, 'acme')).toMatchObject({ item: { data: { cell: 'eu' } } });
    await expect(call(action, 'nobody')).rejects.toMatchObject({
      code: 'NOT_FOUND',
      statusCode: 404,
    });
  });

  it('sends a transaction with the steps of an injected kind', async () => {
    expect(await call('transaction', 'acme')).toMatchObject({ reads: [{ id: 'acme' }] });
  });

  it("reports the caller's mistakes and hides its own", async () => {
    await expect(call('place', '')).rejects.toMatchObject({ statusCode: 400 });
    await expect(call('mistake')).rejects.toMatchObject({
      statusCode: 500,
      message: 'Internal server error',
    });
  });

  it('runs its handlers, and marks the events of a rebuild', async () => {
    for (const word of ['placed', 'reconciled', 'elected', 'sharded'])
      await eventually(word, () => seen.includes(word));
    await call('rebuild');
    expect(seen.filter((word) => /placed|replayed/.test(word))).toEqual(['placed', 'replayed']);
  });

  if (type === 'http') return;
  it('logs the error of an @EventPattern', async () => {
    warnings.length = 0;
    proxy.emit(`${namespace}.event`, 'stranger');
    await eventually('a warning', () => warnings.length > 0);
    expect(warnings).toEqual([expect.stringMatching(/^NOT_FOUND/)]);
  });
});

/** Uses metad from Nest's own NATS transport, without metad's client. */
import 'reflect-metadata';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  ClientNats,
  EventPattern,
  MessagePattern,
  Payload,
  Transport,
} from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { MetadEventDeserializer } from '../../../libs/client/src/nest/index.js';
import { TestCluster, type SharedCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

let cluster: SharedCluster;
let proxy: ClientNats;
const apps = [];
const [whole, plain] = [[], []];

async function listen(payloads: unknown[], options = {}) {
  const { namespace, broker } = cluster;
  @Controller()
  class Feed {
    @EventPattern(`${broker.prefix}.evt.${namespace}.tenant.>`)
    onEvent(@Payload() payload) {
      payloads.push(payload);
    }

    @MessagePattern(`${namespace}.echo${apps.length}`)
    echo(@Payload() payload) {
      return payload;
    }
  }
  @Module({ controllers: [Feed] })
  class Service {}
  const app = await NestFactory.createMicroservice(Service, {
    transport: Transport.NATS,
    options: { servers: [broker.url], ...options },
    logger: false,
  });
  apps.push(app);
  await app.listen();
  await app.unwrap().flush();
}

const subjectOf = (command) => `${cluster.broker.prefix}.cmd.${cluster.namespace}.${command}`;
const bodyOf = (data) => ({ commandId: crypto.randomUUID(), data });
const send = (command, data) => lastValueFrom(proxy.send(subjectOf(command), bodyOf(data)));

beforeAll(async () => {
  cluster = await TestCluster.shared();
  proxy = new ClientNats({ servers: [cluster.broker.url] });
  await proxy.connect();
  await listen(whole, { deserializer: new MetadEventDeserializer() });
  await listen(plain);
});
afterAll(async () => {
  await Promise.all([proxy, ...apps].map((one) => one.close()));
  await cluster.close();
});

it('gives an @EventPattern the whole event with the deserializer, and the data without it', async () => {
  const data = { tenantId: 'acme.eu', cell: 'eu-1' };
  // An emitted command has no reply subject, so the node drops it and there is no third event.
  await lastValueFrom(proxy.emit(subjectOf('PlaceTenant'), bodyOf({ ...data, cell: 'dropped' })));
  await send('PlaceTenant', data);
  const { position } = await send('EvictTenant', { tenantId: data.tenantId });
  await eventually('both services have the events', () => whole.length > 1 && plain.length > 1);

  const record = { kind: 'tenant', namespace: cluster.namespace, id: 'acme.eu' };
  expect(whole).toMatchObject([
    { ...record, type: 'TenantPlaced', data, record: { data } },
    { ...record, type: 'TenantEvicted', record: null, position },
  ]);
  expect(plain).toEqual(whole.map((event) => event.data));
});

it("leaves the service's own patterns as they are", async () => {
  const payload = { event: 'change', position: 'first', data: 1 };
  expect(await lastValueFrom(proxy.send(`${cluster.namespace}.echo0`, payload))).toEqual(payload);
});

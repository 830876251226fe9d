// The package's suite runs the indicator with the other versions of Nest and terminus.
import 'reflect-metadata';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { Controller, Get, Inject, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { HealthCheck, HealthCheckService, TerminusModule } from '@nestjs/terminus';
import { METADATA_CLIENT, MetadataClientModule } from '@metad/client/nest';
import { MetadHealthIndicator } from '@metad/client/nest/health';
import { DataSource } from 'typeorm';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { historyModel, untilState, useModelRig } from './read-model/model-rig.js';

type Check = (metad: MetadHealthIndicator) => Promise<any>;

const rig = useModelRig();
const patient = { timeoutMs: patienceMs };
const cleanups: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

/** Starts an application whose health route runs the check that is passed to `probe`. */
async function start(connection: object = rig.memory.wire) {
  let current: Check;
  @Controller()
  class Health {
    @Inject(HealthCheckService) health;
    @Inject(MetadHealthIndicator) metad;

    @Get()
    @HealthCheck()
    check() {
      return this.health.check([() => current(this.metad)]);
    }
  }
  @Module({
    imports: [TerminusModule, MetadataClientModule.forRoot({ namespace: 'prod', ...connection })],
    controllers: [Health],
    providers: [MetadHealthIndicator],
  })
  class Application {}
  const app = await NestFactory.create(Application, { logger: false, abortOnError: false });
  cleanups.push(() => app.close());
  await app.listen(0, '127.0.0.1');

  /** Returns the result under the key `it`, after comparing it with the route's status. */
  async function probe(check: Check) {
    current = check;
    const response = await fetch(await app.getUrl());
    const result = (await response.json()).details.it;
    expect(response.status).toBe(result.status === 'up' ? 200 : 503);
    return result;
  }
  const until = (check: Check, outcome: string) =>
    eventually(`the check says "${outcome}"`, async () => {
      const result = await probe(check);
      if ((result.message ?? result.status) !== outcome) throw new Error(JSON.stringify(result));
      return result;
    });
  return { probe, until, client: app.get(METADATA_CLIENT), metad: app.get(MetadHealthIndicator) };
}

const ping: Check = (metad) => metad.pingCheck('it', patient);
const down = (message: string, details = {}) => ({ status: 'down', message, ...details });

describeWith(missingNatsServer(), 'the health indicator on a real cluster', () => {
  it('follows the loss of a majority, of all nodes and of the broker', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'metad-health-'));
    cleanups.push(() => rm(directory, { recursive: true, force: true }));
    const settings = { name: 'health', directory, clientPort: await testPort() };
    const servers = `nats://127.0.0.1:${settings.clientPort}`;
    const { probe, until, client } = await start({ servers });
    const cache = client.cache('tenant');
    const checkCache: Check = (metad) => metad.checkCache('it', cache);
    expect(await probe(ping)).toEqual(down('there is no connection to the broker'));
    expect(await probe(checkCache)).toEqual(
      down('the cache is not ready', { ready: false, live: false, staleMs: null }),
    );

    let broker = await NatsServer.start(settings);
    expect(await until(ping, 'no node answers')).toMatchObject({ code: 'NO_LEADER' });
    const cluster = await TestCluster.start({
      nodes: 2,
      partitions: 1,
      broker: { url: servers, ...DEFAULT_NAMES, close: () => broker.stop() },
    });
    cleanups.unshift(() => cluster.close());
    const model = await rig.start(historyModel(), { connection: { servers } });
    cleanups.push(() => rig.stop(model));
    const checkModel: Check = (metad) => metad.checkReadModel('it', model);
    for (const check of [ping, checkCache, checkModel]) await until(check, 'up');

    await broker.stop();
    await until(ping, 'there is no connection to the broker');
    await until(checkCache, 'the cache is not live');
    await until(
      (metad) => metad.checkCache('it', cache, { maxStaleMs: 50 }),
      'the cache has not been current for 50 ms',
    );
    expect(
      await probe((metad) => metad.checkCache('it', cache, { maxStaleMs: patienceMs })),
    ).toMatchObject({ status: 'up', live: false });
    expect(await probe((metad) => metad.checkReadModel('it', model, { timeoutMs: 50 }))).toEqual(
      down('the cluster or the database has not answered within 50 ms'),
    );
    expect(await probe((metad) => metad.checkReadModel('it', model, patient))).toMatchObject({
      status: 'down',
      lag: null,
    });
    expect(
      await probe((metad) => metad.checkReadModel('it', model, { readinessOnly: true })),
    ).toEqual({ status: 'up', ready: true });

    broker = await NatsServer.start(settings);
    for (const check of [ping, checkCache, checkModel]) await until(check, 'up');

    await cluster.kill('n2');
    await until(
      (metad) => metad.pingCheck('it', { maxStaleMs: 100 }),
      'no node has been current for 100 ms',
    );
    expect(await until(ping, 'up')).toEqual({ status: 'up', staleMs: expect.any(Number) });
    await until(checkCache, 'the cache is not live');

    await cluster.kill('n1');
    await until(ping, 'no node answers');
  });
});

describe('the health indicator on MemoryMetad', () => {
  it('reports a ping that is denied or gets no answer', async () => {
    const { wire } = rig.memory;
    const { connection } = wire;
    const { probe } = await start(wire);
    expect(await probe(ping)).toEqual({ status: 'up' });
    connection.forbidden.add('metad.v1.watch.prod');
    expect(await probe(ping)).toEqual(
      down('the client may not send the request', { code: 'FORBIDDEN' }),
    );
    // The connection now drops messages without reporting a disconnect.
    connection.forbidden.clear();
    connection.isUp = false;
    expect(await probe((metad) => metad.pingCheck('it', { timeoutMs: 20 }))).toEqual(
      down('no node has answered within 20 ms'),
    );
  });

  it('reports a cache that rejects reads, however tolerant the check is', async () => {
    const { wire } = rig.memory;
    const { until, client } = await start(wire);
    const cache = client.cache('tenant', { maxStaleMs: 300 });
    const check: Check = (metad) => metad.checkCache('it', cache, { maxStaleMs: patienceMs });
    await until(check, 'up');
    wire.connection.cut();
    await rig.memory.advance(1_000);
    await until(check, 'the cache rejects reads');
  });

  it('checks a router', async () => {
    const { probe, client } = await start();
    const router = client.shardRouter('orders');
    const check: Check = (metad) => metad.checkCache('it', router);
    await router.ready();
    expect(await probe(check)).toMatchObject({ status: 'up', ready: true, live: true });
    await router.close();
    expect(await probe(check)).toMatchObject(down('the cache is not live'));
  });

  it('follows a model that builds, lags, rebuilds, fails and loses its database', async () => {
    const { probe, until } = await start();
    let [gate, open] = [Promise.resolve(), () => {}];
    const block = () => void (gate = new Promise((resolve) => (open = resolve)));
    cleanups.push(async () => open());
    const hooks = { before: () => gate };
    await rig.assign('a@1');
    block();
    const model = await rig.start(historyModel({ hooks }));
    const check =
      (options = {}): Check =>
      (metad) =>
        metad.checkReadModel('it', model, { ...patient, ...options });
    expect(await probe(check())).toEqual(
      down('the read model is building', { ready: false, state: 'building', lag: null }),
    );
    expect(await probe(check({ readinessOnly: true }))).toEqual(
      down('the read model is not ready', { ready: false }),
    );
    open();
    await until(check({ maxLag: 0 }), 'up');

    block();
    await rig.assign('a@2', 'a@3');
    expect(await probe(check())).toMatchObject({ status: 'up', state: 'following' });
    expect(await probe(check({ maxLag: 1 }))).toMatchObject(
      down('the lag of the read model exceeds 1'),
    );
    open();
    await until(check({ maxLag: 0 }), 'up');

    block();
    const rebuilt = model.rebuild();
    await untilState(model, 'rebuilding');
    expect(await probe(check())).toMatchObject({ status: 'up', state: 'rebuilding' });
    open();
    await rebuilt;

    hooks.before = () => Promise.reject(new Error('the secret of acme'));
    await rig.assign('acme@1');
    expect(await until(check(), 'the read model is failing')).toEqual(
      down('the read model is failing', { ready: true, state: 'failing', lag: expect.any(Number) }),
    );
    expect(await probe(check({ readinessOnly: true }))).toEqual({ status: 'up', ready: true });
    hooks.before = () => gate;
    await until(check(), 'up');

    await model.app.get(DataSource).destroy();
    expect(await probe(check())).toEqual(down('the status of the read model cannot be read'));
  });

  it('reports a model that waits, and one that has yet to catch up', async () => {
    const { probe } = await start();
    const checkOf = (state: string, isReady: boolean): Check => {
      const handle = { isReady: () => isReady, status: async () => ({ state, lag: 3 }) };
      return (metad) => metad.checkReadModel('it', handle);
    };
    expect(await probe(checkOf('waiting', true))).toMatchObject(down('the read model is waiting'));
    expect(await probe(checkOf('following', false))).toMatchObject(
      down('the read model is catching up'),
    );
  });

  it('rejects wrong arguments', async () => {
    const metad: any = (await start()).metad;
    const handle = { isReady: () => true };
    await expect(metad.pingCheck('it', { timeout: 5 })).rejects.toThrow('timeout is not an option');
    await expect(metad.checkCache('it', undefined)).rejects.toThrow('must be a cache or a router');
    await expect(metad.checkReadModel('it', historyModel())).rejects.toThrow('must be the handle');
    await expect(
      metad.checkReadModel('it', handle, { maxLag: 1, readinessOnly: true }),
    ).rejects.toThrow('maxLag cannot be combined with readinessOnly');
  });
});

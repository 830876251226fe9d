import 'reflect-metadata';
import type { INestApplication } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { getRepositoryToken } from '@nestjs/typeorm';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { MetadClient } from '@metad/client';
import { METADATA_CLIENT } from '@metad/client/nest';
import type { Repository } from 'typeorm';
import { eventually } from '../../test/fixtures/eventually.js';
import { startOwnBroker } from '../../test/fixtures/broker/test-broker.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';
import { AppModule } from './app.module.js';
import { Arrivals } from './arrivals.js';
import { NodeLoad } from './node-load.js';
import { PlacementService } from './placement.service.js';

const environment = { ...process.env };
let cluster: TestCluster;
let app: INestApplication;
let url: string;
let scheduler: MetadClient;

beforeAll(async () => {
  cluster = await TestCluster.start({ broker: await startOwnBroker(), database: true });
  Object.assign(process.env, { NATS_URL: cluster.broker.url, DATABASE_URL: cluster.database.url });
  scheduler = cluster.client;
  await startApp();
});

async function startApp(): Promise<void> {
  app = await NestFactory.create(AppModule, { logger: false });
  await app.listen(0, '127.0.0.1');
  url = await app.getUrl();
}

afterAll(async () => {
  await app.close();
  await cluster.close();
  process.env = environment;
});

/** Retries while the cluster is unavailable. */
const ask = (path: string, method: 'GET' | 'PUT'): Promise<unknown> =>
  eventually(`an answer to ${path}`, async () => {
    const response = await fetch(`${url}${path}`, { method });
    return response.ok && (await response.json());
  });
const get = (path: string): Promise<unknown> => ask(path, 'GET');
const put = (path: string): Promise<unknown> => ask(path, 'PUT');

/** Moves db-2 as another client would. */
async function move(node: string, labels = {}): Promise<void> {
  const data = { tenantId: 'acme', resourceId: 'db-2', node, labels };
  await scheduler.command('AssignResource', data);
}

/** Waits until node-a, node-b and node-c have the given numbers of assignments. */
async function counted(...counts: number[]): Promise<void> {
  const arrivals = app.get<Repository<Arrivals>>(getRepositoryToken(Arrivals));
  await eventually(`arrivals: ${counts.join(' ')}`, async () => {
    const rows = await arrivals.find({ order: { node: 'ASC' } });
    return rows.map(({ count }) => count).join() === counts.join();
  });
}

describe('the placement example', () => {
  it('assigns an unassigned resource only once', async () => {
    expect(await put('/where/acme/db-1?node=node-a')).toEqual({ node: 'node-a' });
    expect(await put('/where/acme/db-1?node=node-b')).toEqual({ node: 'node-a' });
  });

  it('finds a resource in the cluster at once, and in its cache soon after', async () => {
    expect(await get('/where/acme/db-1')).toMatchObject({ node: 'node-a' });
    await eventually('the copy knows it', async () => {
      const { from } = (await get('/where/acme/db-1')) as { from: string };
      return from === 'cache';
    });
    expect(await get('/on/node-a')).toEqual(['acme/db-1']);
  });

  it('moves a resource only from its current node', async () => {
    const placement = app.get(PlacementService);
    expect(await placement.move('acme', 'db-1', 'node-x', 'node-b')).toBe(false);
    expect(await placement.move('acme', 'db-1', 'node-a', 'node-b')).toBe(true);
    await eventually('the copy has moved it', () => placement.on('node-b').length === 1);
    expect(placement.on('node-a')).toEqual([]);
  });

  it('counts resources per node with SQL', async () => {
    const data = { tenantId: 'acme', resourceId: 'db-2', node: 'node-c', type: 'db' };
    await app.get<MetadClient>(METADATA_CLIENT).command('AssignResource', data);
    await eventually('the tables have it', async () => {
      const { resources } = (await get('/load/node-c?type=db')) as { resources: number };
      return resources === 1;
    });
    const [newest] = await app.get(NodeLoad).newest('node-c', 10);
    expect(newest).toMatchObject({ ...data, namespace: 'prod', labels: {} });
    expect(newest?.updatedAt).toBeInstanceOf(Date);
  });

  it('counts each assignment once, including those made while it was stopped', async () => {
    await counted(1, 1, 1);
    await app.close();
    await move('node-a');
    await move('node-b', { disk: 'ssd' });
    await move('node-b', { disk: 'hdd' });
    await startApp();
    await counted(2, 2, 1);
  });

  it('counts assignments once with two instances, and continues when one stops', async () => {
    const other = app;
    await startApp();
    for (const node of ['node-a', 'node-b', 'node-a', 'node-b']) await move(node);
    await counted(4, 4, 1);
    await other.close();
    await move('node-c');
    await counted(4, 4, 2);
  });

  it('reports a missing resource', async () => {
    expect((await fetch(`${url}/where/acme/nothing`)).status).toBe(404);
  });
});

// The search for erasures relies on how a node replays and confirms a watch without kinds.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { MessagePattern, Transport } from '@nestjs/microservices';
import { TypeOrmModule } from '@nestjs/typeorm';
import { MetadataClientModule } from '@metad/client/nest';
import { InjectReadModel, MetadataReadModelModule, ReadModels } from '@metad/client/read-model';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { historyModel, rowsOf, useModelRig } from './model-rig.js';

const rig = useModelRig();
let cluster: TestCluster;

beforeAll(async () => void (cluster = await TestCluster.start({ database: true })));
afterAll(() => cluster.close());

async function admin(operation: string, body: object): Promise<void> {
  expect((await cluster.request(`admin._any.${operation}`, body)).error).toBeUndefined();
  await cluster.settled();
}

const connectionOf = () => ({ servers: cluster.broker.url, subjectPrefix: cluster.broker.prefix });

describe('a history model on a real node', () => {
  it("is recreated from a whole log, and gives a reconciler each call's own row", async () => {
    rig.client = cluster.client.in('pushed');
    const settings = {
      connection: connectionOf(),
      namespace: 'pushed',
      options: { recreateTables: true },
    };
    const first = await rig.start(historyModel(), settings);
    await first.waitFor(await rig.assign('a@1'));
    await rig.stop(first);
    await rig.sql('UPDATE moves_v1.assignment SET count = 7');
    const moves = await rig.start(historyModel(), settings);
    const pushed = [];
    const handler = { reconcile: async () => void pushed.push(...(await rowsOf(moves))) };
    const reconciler = rig.client.reconcile('resource', { name: 'push' }, handler);
    for (const count of [1, 2, 3, 4]) {
      if (count > 1) await rig.assign(`a@${count}`);
      await eventually('the call has read the row', () => pushed.length === count);
    }
    await reconciler.close();
    expect(pushed).toEqual(['a@1*1', 'a@2*2', 'a@3*3', 'a@4*4']);
  });

  it.each(['hybrid', 'microservice'])(
    'is served over NATS by a %s application once it is ready',
    async (type) => {
      rig.client = cluster.client.in(type);
      await rig.assign('a@1');
      let open;
      const model = historyModel({
        hooks: { before: () => new Promise((resolve) => (open = resolve)) },
      });
      const subject = `${cluster.broker.prefix}.moves`;
      @Controller()
      class Rows {
        constructor(@InjectReadModel(model) private readonly moves) {}

        @MessagePattern(subject)
        list() {
          return rowsOf(this.moves);
        }
      }
      @Module({
        imports: [
          TypeOrmModule.forRoot({ type: 'postgres', url: rig.url() }),
          MetadataClientModule.forRoot({ namespace: type, ...connectionOf() }),
          MetadataReadModelModule.forRoot(),
          MetadataReadModelModule.forFeature([model]),
        ],
        controllers: [Rows],
        providers: [model],
      })
      class Application {}
      const common = { logger: false, abortOnError: false } as const;
      const transport = {
        transport: Transport.NATS,
        options: { servers: cluster.broker.url, queue: 'moves' },
      };
      const app: any = await (type === 'hybrid'
        ? NestFactory.create(Application, common)
        : NestFactory.createMicroservice(Application, { ...common, ...transport }));
      if (type === 'hybrid') app.connectMicroservice(transport);
      const request = async () =>
        (
          await cluster.nats.request(subject, '{"id":"1","data":{}}', { timeout: patienceMs })
        ).json();
      try {
        await app.init();
        const serving = app
          .get(ReadModels)
          .whenReady(() => (type === 'hybrid' ? app.startAllMicroservices() : app.listen()));
        await eventually('the build has begun', () => open !== undefined);
        await expect(request()).rejects.toThrow(/no responders/);
        open();
        await serving;
        expect(await eventually('the instance answers', request)).toMatchObject({
          response: ['a@1*1'],
        });
      } finally {
        await app.close();
      }
    },
  );

  it('begins at the base of a trimmed log, and after a later erasure of the namespace', async () => {
    rig.client = cluster.client;
    const connection = connectionOf();
    await rig.assign('a@1');
    await admin('retention.trim', { before: 'now' });
    await rig.assign('a@2');
    const moves = await rig.start(historyModel(), { connection });
    await moves.ready();
    expect(await rowsOf(moves)).toEqual(['a@2*1']);

    await rig.release('a');
    await admin('record.erase', { namespace: 'prod' });
    await eventually('the tables are empty', async () => (await rowsOf(moves)).length === 0);
    await rig.assign('b@1');
    const next = await rig.start(historyModel({ version: 2, hasOnBase: false }), { connection });
    await next.ready();
    expect([await rowsOf(next), rig.errors]).toEqual([['b@1*1'], []]);
  });
});

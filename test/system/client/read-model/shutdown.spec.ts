// Closes an HTTP application while its requests wait for a read model.
import { describe, expect, it } from '@jest/globals';
import { Controller, Get, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { TypeOrmModule } from '@nestjs/typeorm';
import { METADATA_CLIENT, MetadataClientModule } from '@metad/client/nest';
import { InjectReadModel, MetadataReadModelModule } from '@metad/client/read-model';
import { DataSource } from 'typeorm';
import { eventually } from '../../../fixtures/eventually.js';
import { historyModel, rowsOf, useModelRig } from './model-rig.js';

const rig = useModelRig({ gathered: 'prod' });

describe.each(['before', 'after'])('a read model that is imported %s its connections', (order) => {
  it('serves ready and waitFor until HTTP has drained, and stops before they close', async () => {
    let beginShutdown;
    const shutdown = new Promise((resolve) => (beginShutdown = resolve));
    const model = historyModel({ hooks: { before: () => shutdown } });
    let requests = 0;
    let handle;

    @Controller()
    class Routes {
      constructor(@InjectReadModel(model) private readonly moves) {
        handle = moves;
      }

      @Get('ready')
      async ready() {
        requests += 1;
        await this.moves.ready();
        return (await rowsOf(this.moves)).slice(0, 1);
      }

      @Get('write')
      async write() {
        requests += 1;
        await shutdown;
        await this.moves.waitFor(await rig.assign('b@1'));
        return rowsOf(this.moves);
      }
    }

    const connections = [
      TypeOrmModule.forRoot({ type: 'postgres', url: rig.url() }),
      MetadataClientModule.forRoot({ namespace: 'prod', ...rig.memory.wire }),
    ];
    const models = [MetadataReadModelModule.forRoot(), MetadataReadModelModule.forFeature([model])];
    @Module({
      imports: order === 'before' ? [...models, ...connections] : [...connections, ...models],
      controllers: [Routes],
      providers: [model],
    })
    class Application {
      beforeApplicationShutdown() {
        beginShutdown();
      }
    }

    await rig.assign('a@1');
    const errors = [];
    const logger = { log() {}, warn() {}, error: (text) => errors.push(text) };
    const app = await NestFactory.create(Application, { logger });
    await app.listen(0, '127.0.0.1');
    const url = await app.getUrl();
    const replies = ['ready', 'write'].map(async (path) =>
      (await fetch(`${url}/${path}`, { headers: { connection: 'close' } })).json(),
    );
    await eventually('both requests have arrived', () => requests === 2);
    const { dataSource } = handle.findSurroundings();
    const disconnect = dataSource.driver.disconnect.bind(dataSource.driver);
    const steps = [];
    void handle.running.runner.ended.then(() => steps.push('model'));
    dataSource.driver.disconnect = () => (steps.push('database'), disconnect());
    await app.close();
    expect(await Promise.all(replies)).toEqual([['a@1*1'], ['a@1*1', 'b@1*1']]);
    expect([steps, errors]).toEqual([['model', 'database'], []]);
  });
});

it('ends the waits that would keep HTTP from draining', async () => {
  let open;
  const gate = new Promise((resolve) => (open = resolve));
  await rig.assign('a@1');
  const moves = await rig.start(historyModel({ hooks: { before: () => gate } }));
  const waits = Promise.allSettled([moves.ready(), moves.rebuild()]);
  moves.beginShutdown(10);
  const reasons = (await waits).map((one: any) => one.reason?.message);
  open();
  expect(reasons).toEqual(Array(2).fill('read model moves has stopped'));
});

it('closes the client although the application has already closed the data source', async () => {
  const moves = await rig.start(historyModel());
  await moves.ready();
  await moves.app.get(DataSource).destroy();
  const client = moves.app.get(METADATA_CLIENT);
  await rig.stop(moves);
  await expect(client.command('PutCell', { cell: 'a', slots: 1 })).rejects.toThrow('closed');
});

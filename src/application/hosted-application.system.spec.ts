import 'reflect-metadata';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { Controller, forwardRef, Get, Module, Post, type Type } from '@nestjs/common';
import { ModulesContainer, RouterModule } from '@nestjs/core';
import { CqrsModule, EventBus } from '@nestjs/cqrs';
import { Test } from '@nestjs/testing';
import { pino } from 'pino';
import { lastValueFrom } from 'rxjs';
import { NODE_CQRS_MODULE } from '../events/event-bus.module.js';
import { NatsServerStrategy } from '../transport/nats/nats-server.strategy.js';
import { ApplicationNatsServer, inFlightMax } from './application-nats-server.js';
import { HostedApplication } from './hosted-application.js';
import { findReservedRoutes } from './reserved-routes.js';

const configuration = { subjectPrefix: 'metad.v1', nats: { inboxPrefix: null } } as never;

function host(...imports: Type[]) {
  const logged: string[] = [];
  const logger = pino({}, { write: (line) => void logged.push(line) });
  const components = { imports, guards: [], interceptors: [] };
  return { application: new HostedApplication(components, configuration, logger), logged };
}

describe('an import of CqrsModule', () => {
  it.each([
    ['the class', CqrsModule, 0],
    ['forRoot()', CqrsModule.forRoot(), 0],
    ['a promise', Promise.resolve(CqrsModule.forRoot()), 0],
    ['a forward reference', forwardRef(() => CqrsModule), 0],
    ['forRoot(options)', CqrsModule.forRoot({ rethrowUnhandled: true }), 1],
    ['forRootAsync()', CqrsModule.forRootAsync({ useFactory: () => ({}) }), 1],
  ])("as %s gives the node's buses", async (_form, imported, warnings) => {
    @Module({ imports: [imported, forwardRef(() => Outer)], exports: [CqrsModule] })
    class Inner {}
    @Module({ imports: [{ module: class Dynamic {}, imports: [Inner] }] })
    class Outer {}

    const { application, logged } = host(Outer);
    await application.prepare(import.meta.filename);
    const module = await Test.createTestingModule({ imports: [NODE_CQRS_MODULE, Outer] }).compile();
    expect(module.get(EventBus, { each: true })).toHaveLength(1);
    expect(logged).toHaveLength(warnings);
  });

  it('is refused with a publisher, which would receive nothing', async () => {
    const { application } = host(CqrsModule.forRoot({ eventPublisher: { publish() {} } }));
    await expect(application.prepare(import.meta.filename)).rejects.toThrow('@EventsHandler');
  });
});

describe('a second copy of Nest', () => {
  const project = mkdtempSync(join(tmpdir(), 'metad-nest-copy-'));
  const copy = join(project, 'node_modules/@nestjs/common');
  mkdirSync(copy, { recursive: true });
  writeFileSync(join(copy, 'index.js'), '');
  writeFileSync(join(project, 'main.js'), '');
  afterAll(() => rmSync(project, { recursive: true }));

  it('stops the start with its path', async () => {
    const { application } = host(class Some {});
    await expect(application.prepare(join(project, 'main'))).rejects.toThrow(copy);
  });
});

describe('a message pattern', () => {
  const handler = async () => undefined;
  const none = null as never;
  async function serve(pattern: string) {
    const strategy = new NatsServerStrategy(none, none, configuration, none, none, {
      on: () => none,
    });
    const server = new ApplicationNatsServer(strategy, configuration);
    const warnings: string[] = [];
    Object.assign(server, { logger: { warn: (message: string) => warnings.push(message) } });
    for (const transport of [strategy, server]) transport.addHandler(pattern, handler);
    await server.listen(() => undefined);
    return { served: [...server.getHandlers().keys()], warnings };
  }

  it.each(['>', 'metad.>', '*.*.cmd', 'metad.v1.mine', 'two words', 'a..b', ''])(
    '"%s" is left out with a warning',
    async (pattern) => {
      const warning = expect.stringContaining(`${pattern} receives nothing, because it `);
      expect(await serve(pattern)).toEqual({ served: [], warnings: [warning] });
    },
  );

  it.each(['*', 'orders.>', 'metad.mine.*', 'reveal'])('"%s" is served', async (pattern) => {
    expect(await serve(pattern)).toEqual({ served: [pattern], warnings: [] });
  });

  it('rejects messages beyond the limit until earlier ones have ended', async () => {
    let finish;
    const result = new Promise((resolve) => (finish = resolve));
    const server = new ApplicationNatsServer(none, configuration);
    server.addHandler('slow', () => result);
    const send = async () => lastValueFrom(await server.getHandlerByPattern('slow')!({}));
    const accepted = Array.from({ length: inFlightMax }, send);
    await expect(send()).rejects.toMatchObject({
      message: expect.stringContaining('already handling'),
    });
    finish('done');
    await Promise.all(accepted);
    expect(await send()).toBe('done');
  });

  it("cannot replace a handler of metad's", () => {
    const strategy = new NatsServerStrategy(none, none, configuration, none, none, {
      on: () => none,
    });
    strategy.addHandler('query', handler);
    expect(() => strategy.addHandler('query', handler)).toThrow('"query" is reserved');
  });
});

it("finds the application's routes on reserved paths", async () => {
  @Controller()
  class Pages {
    @Get(['/', 'dashboard/*path']) page() {}
  }
  @Controller()
  class Orders {
    @Get(['/', 'dashboard/orders', 'orders']) list() {}
    @Post(['/', 'api/v1/orders']) create() {}
  }
  @Module({ controllers: [Orders] })
  class AtRoot {}
  @Module({ controllers: [Orders] })
  class Prefixed {}

  const imports = [AtRoot, Prefixed, RouterModule.register([{ path: 'shop', module: Prefixed }])];
  const module = await Test.createTestingModule({ imports, controllers: [Pages] }).compile();
  expect(findReservedRoutes(module.get(ModulesContainer), new Set([AtRoot, Prefixed]))).toEqual([
    'GET /',
    'GET /dashboard/orders',
    'POST /api/v1/orders',
  ]);
});

it('reports shutdown hooks that do not end', async () => {
  const { application, logged } = host();
  expect(await application.waitForShutdown(new Promise(() => undefined), 1)).toBe(false);
  expect(logged).toEqual([expect.stringContaining('shutdown hooks did not finish')]);
});

import 'reflect-metadata';
import { describe, expect, it, jest } from '@jest/globals';
import { Module, SetMetadata } from '@nestjs/common';
import { EventsHandler, Saga } from '@nestjs/cqrs';
import {
  createRouteReader,
  describeProvider,
  readHandledEvents,
  readModuleImports,
  readSagas,
} from './nest-internals.js';

describe('the private parts of Nest', () => {
  class Opened {}
  class Plain {}

  it("give the arguments of the installed version's decorators", () => {
    @Module({ imports: [Plain] })
    @EventsHandler(Opened)
    class Decorated {
      @Saga() saga = () => {};
    }
    const read = (type) => [
      readHandledEvents(type, EventsHandler),
      readSagas(type, Saga),
      readModuleImports(type, Module),
    ];
    expect(read(Decorated)).toEqual([[Opened], ['saga'], [Plain]]);
    expect(read(Plain)).toEqual([[], [], []]);
  });

  it('may move to another metadata key', () => {
    const Renamed = (...events) => SetMetadata(key, events);
    const key = Symbol('renamed');
    @Renamed(Opened)
    class Decorated {}
    expect(readHandledEvents(Decorated, Renamed)).toEqual([Opened]);
  });

  it('never make a handler seem to have no events', () => {
    const Reshaped = (...events) => SetMetadata('__eventsHandler__', { events });
    expect(() => readHandledEvents(Plain, Reshaped)).toThrow(/metadata of @EventsHandler.*Nest/);
  });

  it('never make a provider seem to be a singleton, or to import nothing', () => {
    const known = { token: 1, instance: 2, isAlias: false, isTransient: false };
    expect(() => describeProvider(known)).toThrow(/description of a provider/);
    const provider = describeProvider({ ...known, isDependencyTreeStatic: () => true });
    expect(() => provider.importedModules()).toThrow(/module of a provider/);
  });

  it('do not ask for the scope of a provider before it is needed', () => {
    const isDependencyTreeStatic = jest.fn(() => false);
    const wrapper = { token: 1, instance: 2, isAlias: false, isTransient: false };
    const provider = describeProvider({ ...wrapper, isDependencyTreeStatic });
    expect([provider.token, isDependencyTreeStatic.mock.calls]).toEqual([1, []]);
    expect([provider.isStatic, provider.isSingleton]).toEqual([false, false]);
  });

  it('leave unknown routes to Nest, with one warning', () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const nest = { declareRoute() {}, declareModulePath() {} };
    expect([createRouteReader(nest), createRouteReader(nest)]).toEqual([null, null]);
    expect(warn.mock.calls).toEqual([
      [
        expect.stringMatching(/metadata of routes/),
        { type: 'MetadWarning', code: 'UNKNOWN_LIBRARY_VERSION' },
      ],
    ]);
    warn.mockRestore();
  });
});

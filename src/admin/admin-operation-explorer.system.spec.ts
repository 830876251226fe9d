import { Injectable, Module } from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { describe, expect, it } from '@jest/globals';
import { z } from 'zod';
import { AdminOperationExplorer } from './admin-operation-explorer.js';
import {
  MutatingAdminOperation,
  EMPTY_BODY_SCHEMA,
  ReadOnlyAdminOperation,
} from './admin-operation.js';
import { AdminRouter, type AdminCaller } from './admin-router.js';

@Injectable()
class CounterOperations {
  private count = 0;

  @ReadOnlyAdminOperation('counter.show', EMPTY_BODY_SCHEMA)
  show() {
    return { count: this.count };
  }

  @ReadOnlyAdminOperation('counter.dump', EMPTY_BODY_SCHEMA, { isPrivate: true })
  dump() {
    return this.show();
  }

  @MutatingAdminOperation('counter.add', z.strictObject({ amount: z.int().default(1) }))
  add({ amount }: { amount: number }, { via }: AdminCaller) {
    this.count += amount;
    return { via };
  }

  reset() {
    this.count = 0;
  }
}

@Module({
  providers: [
    CounterOperations,
    { provide: 'alias', useExisting: CounterOperations },
    { provide: 'null', useValue: null },
    { provide: 'no prototype', useValue: Object.create(null) as object },
  ],
})
class CounterModule {}

async function discover() {
  const module = await Test.createTestingModule({
    imports: [DiscoveryModule, CounterModule],
    providers: [AdminRouter, AdminOperationExplorer],
  }).compile();
  return (await module.init()).get(AdminRouter);
}

describe('AdminOperationExplorer', () => {
  it('registers the decorated methods of a provider in another module', async () => {
    const router = await discover();
    expect(router.names()).toEqual(['counter.add', 'counter.dump', 'counter.show']);
    expect(await router.execute('counter', 'add', {})).toEqual({ via: 'nats' });
    expect(await router.execute('counter', 'show', {})).toEqual({ count: 1 });
  });

  it('lets readers call only read operations that are not private', async () => {
    const router = await discover();
    const verbs = ['show', 'dump', 'add', 'reset'];
    expect(verbs.filter((verb) => router.onlyReads('counter', verb))).toEqual(['show']);
  });

  it('rejects a second operation with the same name', async () => {
    const router = await discover();
    expect(() => router.register(new CounterOperations())).toThrow('counter.show');
  });
});

import 'reflect-metadata';
import { Controller, Inject, Injectable, Logger, Scope } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { eventually } from '../../../../../test/fixtures/eventually.js';
import type { ReconcileContext } from '../../index.js';
import type { MetadClient } from '../../metad-client.js';
import { MemoryMetad } from '../../testing/index.js';
import { InjectMetadataClient, MetadataClientModule } from '../index.js';
import {
  MetadataCoordinationModule,
  OnElected,
  Reconciler,
  ReconcilerRegistry,
  ShardHandler,
} from './index.js';

let memory: MemoryMetad;
let client: MetadClient;
let applications: TestingModule[];

beforeEach(async () => {
  memory = new MemoryMetad({ gathered: 'none' });
  client = await memory.client('prod');
  applications = [];
});
afterEach(async () => {
  for (const application of applications) await application.close();
  await memory.close();
  jest.restoreAllMocks();
});

async function start(providers, controllers: any[] = []) {
  const application = await Test.createTestingModule({
    imports: [
      MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire }),
      MetadataCoordinationModule,
    ],
    providers,
    controllers,
  }).compile();
  await application.init();
  applications.push(application);
  return application;
}

const untilAborted = (signal) =>
  new Promise((resolve) => signal.addEventListener('abort', resolve));

@Injectable()
class Scheduler {
  readonly fences: number[] = [];

  constructor(@InjectMetadataClient() private readonly metad: MetadClient) {}

  @OnElected('scheduler', { ttlMs: 60_000 })
  async lead({ fence, signal }) {
    this.fences.push(fence);
    await untilAborted(signal);
    await this.metad.command('AssignResource', { tenantId: 't', resourceId: 'r', node: 'stopped' });
  }
}

describe('@Reconciler', () => {
  @Reconciler('tenant', (self: Greeter) => ({ name: 'greeter', namespace: self.namespace }))
  class Greeter {
    readonly seen = new Set<string>();

    constructor(@Inject('NAMESPACE') readonly namespace: string) {}

    reconcile({ id }) {
      this.seen.add(id);
      if (id === 'bad') throw new Error('boom');
    }
  }
  const namespace = { provide: 'NAMESPACE', useValue: 'test' };

  it('runs over all namespaces, and logs the namespace of an error', async () => {
    @Reconciler('tenant', { name: 'provision', over: '_all' })
    class Provisioner {
      reconcile(_record, context: ReconcileContext) {
        throw new Error(`boom in ${context.client.namespace}`);
      }
    }
    const logged = jest.spyOn(Logger.prototype, 'error').mockImplementation(() => {});
    const application = await start([Provisioner]);
    await client.in('acme').command('PlaceTenant', { tenantId: 'a', cell: 'c' });
    await application.get(ReconcilerRegistry).get(Provisioner).idle();
    expect(logged).toHaveBeenCalledWith('a in acme: boom in acme', expect.any(String));
    expect(await client.leader('provision')).not.toBeNull();
  });

  it('runs a provider until the shutdown, and logs its errors', async () => {
    const logged = jest.spyOn(Logger.prototype, 'error').mockImplementation(() => {});
    const application = await start([Greeter, namespace]);
    for (const tenantId of ['acme', 'bad']) {
      await client.in('test').command('PlaceTenant', { tenantId, cell: 'c' });
    }
    await application.get(ReconcilerRegistry).get(Greeter).idle();
    expect(application.get(Greeter).seen).toEqual(new Set(['acme', 'bad']));
    expect(logged).toHaveBeenCalledWith('bad: boom', expect.any(String));
    await application.close();
    expect(await client.in('test').leader('greeter')).toBeNull();
  });

  it('fails the start of an application with a mistake', async () => {
    @Reconciler('tenant', { name: 'cleaner', finalizer: 'cloud' })
    class Cleaner {
      reconcile() {}
    }
    await expect(start([Cleaner])).rejects.toThrow(/cannot start Cleaner: .* method finalize/);
    const scoped = { provide: Greeter, useClass: Greeter, scope: Scope.REQUEST };
    await expect(start([scoped, namespace])).rejects.toThrow('must not be request-scoped');
  });
});

describe('@OnElected', () => {
  it('runs in one application, which stops the method before its client closes', async () => {
    const first = await start([Scheduler, { provide: 'ALIAS', useExisting: Scheduler }]);
    const { fences } = first.get(Scheduler);
    await eventually('a leader', () => fences.length === 1);
    const next = (await start([Scheduler])).get(Scheduler);
    await memory.advance(0);
    expect(next.fences).toEqual([]);

    await first.close();
    const { item } = await client.query('GetResource', { tenantId: 't', resourceId: 'r' });
    expect(item.data.node).toBe('stopped');
    await eventually('the next leader', () => next.fences.length === 1);
    expect(next.fences[0]).toBeGreaterThan(fences[0]!);
    expect(fences).toHaveLength(1);
  });

  it('finds inherited methods and controllers, and uses the given namespace', async () => {
    @Controller()
    class Reports extends Scheduler {
      @OnElected({ name: 'reports', namespace: 'test' })
      report() {}
    }
    await start([], [Reports]);
    await eventually('the inherited election', () => client.leader('scheduler'));
    await eventually('the election in test', () => client.in('test').leader('reports'));
    expect(await client.leader('reports')).toBeNull();
  });

  it("logs a method's error", async () => {
    const logged = jest.spyOn(Logger.prototype, 'error').mockImplementation(() => undefined);
    class Failing {
      @OnElected('failing')
      lead() {
        throw new Error('no database');
      }
    }
    await start([Failing]);
    await eventually('the log entry', () => logged.mock.calls.length > 0);
    expect(logged.mock.calls[0]![0]).toContain('no database');
  });

  it('fails the start for a bad option, and stops the methods that had started', async () => {
    class Invalid {
      @OnElected('invalid', { ttlMs: -1 })
      lead() {}
    }
    await expect(start([Scheduler, Invalid])).rejects.toThrow(
      /^cannot start Invalid.lead: .*ttlMs/,
    );
    await memory.advance(0);
    expect(await client.leader('scheduler')).toBeNull();
  });

  it.each([Scope.REQUEST, Scope.TRANSIENT])('rejects a provider with scope %i', async (scope) => {
    @Injectable({ scope })
    class Scoped {
      @OnElected('scoped')
      lead() {}
    }
    await expect(start([Scoped])).rejects.toThrow(/Scoped.lead: .* request-scoped or transient/);
  });
});

describe('@ShardHandler', () => {
  @Injectable()
  class Worker {
    readonly served = new Set<string>();

    constructor(@Inject('INSTANCE') readonly instance: string) {}

    @ShardHandler(({ instance }: Worker) => ({ map: 'orders', service: 'billing', instance }))
    async serve({ shard, signal }) {
      this.served.add(shard.shardId);
      await untilAborted(signal);
      this.served.delete(shard.shardId);
    }
  }

  it('shares the shards among applications, which take their instance id from a provider', async () => {
    const shards = [
      { shardId: 's0', start: '', end: 'm', node: 'unassigned' },
      { shardId: 's1', start: 'm', end: '', node: 'unassigned' },
    ];
    await client.command('CreateShardMap', { map: 'orders', keyspace: 'range', shards });
    const first = await start([Worker, { provide: 'INSTANCE', useValue: 'w1' }]);
    const second = await start([Worker, { provide: 'INSTANCE', useValue: 'w2' }]);
    const [one, two] = [first.get(Worker).served, second.get(Worker).served];
    await eventually('one shard each', () => one.size === 1 && two.size === 1);
    expect([...one, ...two].sort()).toEqual(['s0', 's1']);

    await first.close();
    expect(one.size).toBe(0);
    await eventually('the handover', () => two.size === 2);
  });
});

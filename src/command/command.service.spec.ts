import { describe, expect, it } from '@jest/globals';
import { MetadError, type ErrorBody } from '@metad/contract';
import { logIndex, partitionId } from '@metad/foundation';
import { apply, GPU_POOL } from '../consensus/kinds/testing/applied.js';
import { KindsBarrier } from '../consensus/kinds/kinds-barrier.js';
import { KnownKinds } from '../consensus/known-kinds.js';
import { AskedRequest } from '../transport/testing/asked-request.js';
import type { CommandExchange } from './command-exchange.js';
import { CommandRouter } from './command-router.js';
import { CommandService } from './command.service.js';

type Parts = ConstructorParameters<typeof CommandService>;

/**
 * The way in of a node that leads everything, and the commands that got as far as its leader.
 * `news`: what partition 0 tells when it is asked.
 */
function wayIn(news: (known: KnownKinds) => void = () => undefined) {
  const routed: string[] = [];
  const directory = { partitionOf: () => 1 } as unknown as ConstructorParameters<
    typeof CommandRouter
  >[1];
  const proposer = {
    propose: (_routed: object, exchange: CommandExchange) => {
      routed.push(`${exchange.namespace}/${exchange.command}`);
      exchange.fail(new MetadError('OVERLOADED', 'got as far as the leader'));
    },
  };
  const known = new KnownKinds();
  const reads: unknown[] = [];
  const linearize = async (partition: unknown) => {
    reads.push(partition);
    news(known);
    return logIndex(1);
  };
  const router = new CommandRouter(new KindsBarrier({ linearize }, known), directory);
  const metrics = { commandAnswered: () => undefined };
  const places = { take: () => undefined, release: () => undefined };
  const pace = { pass: () => true };
  const parts = [router, { serves: () => true }, proposer, {}, {}, { metrics, places, pace }];
  return { service: new CommandService(...(parts as unknown as Parts)), routed, reads };
}

const commandId = '01990000-0000-7000-8000-000000000001';
const placement = { commandId, data: { tenantId: 'acme', cell: 'eu-1' } };

/** The answer to one command, sent to any node, and to the leader, which must be alike. */
async function refusalOf(namespace: string, command: string, envelope: object) {
  const { service, routed } = wayIn();
  const anywhere = new AskedRequest([namespace, command], envelope);
  service.take(anywhere);
  const atLeader = new AskedRequest(['1', 'cmd'], { ...envelope, namespace, command });
  service.take(atLeader, partitionId(1));
  const [first, second] = await Promise.all([anywhere.answered, atLeader.answered]);
  expect(second).toEqual(first);
  expect(routed).toEqual([]);
  return (first.body as unknown as ErrorBody).error;
}

describe('a command for all namespaces', () => {
  it.each([
    ['PlaceTenant', {}],
    ['RenewInstances', {}],
    ['PlaceTenant', { dryRun: true }],
    ['Batch', {}],
  ])('is refused, by whichever way it comes: %s %p', async (command, more) => {
    expect(await refusalOf('_all', command, { ...placement, ...more })).toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining('_all'),
      details: { faults: [{ field: 'namespace', reason: expect.stringContaining('_all') }] },
    });
  });

  it('is one for a namespace whose name only begins like that', () => {
    const { service, routed } = wayIn();
    for (const namespace of ['_alle', 'all', '_']) {
      service.take(new AskedRequest([namespace, 'PlaceTenant'], placement));
    }
    expect(routed).toEqual(['_alle/PlaceTenant', 'all/PlaceTenant', '_/PlaceTenant']);
  });
});

describe('a faulty command', () => {
  it.each([
    [{ data: {} }, 'commandId is required'],
    [{ ...placement, commandId: 7 }, 'commandId must be a text'],
    [{ ...placement, metta: {} }, 'metta is not a known field; did you mean meta?'],
    [{ ...placement, dryRun: 'yes' }, 'dryRun must be true or false'],
    [
      { ...placement, meta: { actor: ' Token:ops' } },
      'meta.actor must not begin with token:, person:, certificate:, nats:',
    ],
    [{ ...placement, data: { tenantId: 'a' } }, 'data.cell is required'],
    [{ ...placement, data: { tenantId: 'a', cell: 7 } }, 'data.cell must be a text'],
    [
      { ...placement, data: { tenantId: 'a', cell: 'b', teir: 'c' } },
      'data.teir is not a known field; did you mean tier?',
    ],
  ])('is told in words what is wrong: %j', async (envelope, message) => {
    expect(await refusalOf('prod', 'PlaceTenant', envelope)).toMatchObject({
      code: 'INVALID_ARGUMENT',
      message,
    });
  });

  it('that nobody knows is told the nearest that there is', async () => {
    expect(await refusalOf('prod', 'PlaceTennant', placement)).toMatchObject({
      code: 'UNKNOWN_COMMAND',
      details: { nearest: 'PlaceTenant' },
    });
  });

  it('costs one read of partition 0, however many there are', async () => {
    const { service, reads } = wayIn();
    const asked = Array.from({ length: 50 }, () => new AskedRequest(['prod', 'Guess'], placement));
    for (const one of asked) service.take(one);
    for (const { body } of await Promise.all(asked.map((one) => one.answered))) {
      expect(body.error?.code).toBe('UNKNOWN_COMMAND');
    }
    expect(reads).toEqual([0]);
  });

  it('cannot come from a user of the broker whose name is none', async () => {
    const { service, routed } = wayIn();
    const asked = new AskedRequest(['prod', 'PlaceTenant', 'ann%2Ebob'], placement);
    service.take(asked);
    expect((await asked.answered).body.error?.message).toMatch(/^user must be 1 to 64 of/);
    expect(routed).toEqual([]);
  });

  it('cannot name two namespaces', async () => {
    const { service } = wayIn();
    const asked = new AskedRequest(['prod', 'PlaceTenant'], { ...placement, namespace: 'test' });
    service.take(asked);
    expect((await asked.answered).body.error?.message).toMatch(/^namespace differs from prod/);
  });
});

describe('a command of a kind that was applied a moment ago', () => {
  const pool = { region: 'eu', pool: 'a', size: 8, state: 'ready' };

  it('is taken once the node has learned of the kind', async () => {
    const { service, routed } = wayIn((known) => apply(known, GPU_POOL));
    const asked = new AskedRequest(['prod', 'PutGpuPool'], { commandId, data: pool });
    service.take(asked);
    expect((await asked.answered).body.error?.code).toBe('OVERLOADED');
    expect(routed).toEqual(['prod/PutGpuPool']);
  });

  it('may name a field that the kind had not before', async () => {
    const fields = { ...GPU_POOL.fields, rack: { type: 'text' } };
    const generations = [GPU_POOL, { ...GPU_POOL, fields }];
    const { service, routed } = wayIn((known) => {
      const next = generations.shift();
      if (next) apply(known, next);
    });
    const before = new AskedRequest(['prod', 'PutGpuPool'], { commandId, data: pool });
    service.take(before);
    await before.answered;
    const data = { ...pool, rack: 'r1' };
    const asked = new AskedRequest(['prod', 'PutGpuPool'], { commandId, data });
    service.take(asked);
    await asked.answered;
    expect(routed).toEqual(['prod/PutGpuPool', 'prod/PutGpuPool']);
  });

  it('is refused with what the newer kind says, once', async () => {
    const { service, reads } = wayIn((known) => apply(known, GPU_POOL));
    const data = { ...pool, size: -1 };
    const asked = new AskedRequest(['prod', 'PutGpuPool'], { commandId, data });
    service.take(asked);
    expect((await asked.answered).body.error?.message).toBe('data.size must be 0 to 4096');
    expect(reads).toEqual([0]);
  });
});

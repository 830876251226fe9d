import { beforeEach, describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { ConnectionStatusTracker } from '@metad/wire';
import { MetadClient } from '../metad-client.js';
import { ManualClock, MemoryBroker, type MemoryConnection } from '../testing/index.js';

let clock: ManualClock;
let broker: MemoryBroker;
let connection: MemoryConnection;

beforeEach(() => {
  clock = new ManualClock();
  broker = new MemoryBroker();
  connection = broker.connect();
});

async function cutOffClient(pendingMax = 16): Promise<MetadClient> {
  const random = { fraction: () => 0.5, below: () => 0 };
  const options = { namespace: 'prod', clock, random, routing: 'any', pendingMax } as const;
  const client = await MetadClient.over(connection, options);
  connection.cut();
  await clock.advance(1);
  return client;
}

const assign = { tenantId: 'acme', resourceId: 'db-1', node: 'n1' };
const told = (call: Promise<unknown>): Promise<MetadError | null> =>
  call.then(
    () => null,
    (error: unknown) => error as MetadError,
  );

describe('a call while the connection is down', () => {
  const reply = { outcome: 'applied', version: 1, position: 'm1.aa.1.1', events: [], record: null };

  it('counts as pending', async () => {
    broker.answer('metad.v1.cmd.*.*', () => reply);
    const client = await cutOffClient(3);
    const calls = [1, 2, 3].map(() => told(client.command('AssignResource', assign)));
    const one = told(client.command('AssignResource', assign, { timeoutMs: 1_000 }));
    await clock.advance(1_100);
    expect(await one).toMatchObject({ code: 'OVERLOADED', details: { reason: 'full' } });
    connection.restore();
    await clock.advance(100);
    expect(await Promise.all(calls)).toEqual([null, null, null]);
  });

  it('is no longer pending after a timeout or an abort', async () => {
    const client = await cutOffClient(2);
    const controller = new AbortController();
    const { signal } = controller;
    const calls = [{ timeoutMs: 500 }, { signal }].map((options) =>
      told(client.command('AssignResource', assign, options)),
    );
    await clock.advance(600);
    controller.abort(new Error('enough'));
    expect((await Promise.all(calls)).map((error) => error?.message)).toEqual([
      'there is no connection to the broker',
      'enough',
    ]);
    const next = told(client.command('AssignResource', assign, { timeoutMs: 500 }));
    await clock.advance(600);
    expect(await next).toMatchObject({ details: { reason: 'disconnected' } });
  });

  it('is forgotten after its timeout', async () => {
    const quiet = { lost: () => {}, restored: () => {}, refused: () => {} };
    const follower = new ConnectionStatusTracker(connection, clock, quiet);
    const followed = follower.follow();
    connection.cut();
    await clock.advance(1);
    const waits = [10, 20, 3_000].map((timeoutMs) =>
      follower.runWhenConnected(async () => {}, timeoutMs),
    );
    expect(follower.waiting).toBe(3);
    await clock.advance(100);
    expect(follower.waiting).toBe(1);
    connection.restore();
    await clock.advance(1);
    expect(follower.waiting).toBe(0);
    await Promise.all(waits);
    connection.close();
    await followed;
  });
});

describe('a query whose last attempt times out', () => {
  it('keeps its code, and names the last error of a node', async () => {
    const replies = [new MetadError('RESTORING', 'PostgreSQL is out of connections').toBody()];
    broker.answer('metad.v1.query.*.*', () => replies.shift() ?? null);
    const client = await MetadClient.over(connection, { namespace: 'prod', clock, routing: 'any' });
    const call = told(client.query('ListTenants', {}, { timeoutMs: 1_000 }));
    await clock.advance(1_100);
    expect(await call).toMatchObject({
      code: 'DEADLINE_EXCEEDED',
      message:
        'timed out waiting for a reply; an earlier attempt failed with RESTORING: PostgreSQL is out of connections',
    });
  });
});

describe('a call on a closed connection', () => {
  it('fails at once, and says why', async () => {
    const client = await cutOffClient();
    connection.close();
    await clock.advance(1);
    const calls = [client.command('AssignResource', assign), client.query('ListTenants', {})];
    for (const error of await Promise.all(calls.map(told))) {
      const message = 'the connection is closed; nothing was sent';
      expect(error).toMatchObject({ code: 'NO_LEADER', message, details: { reason: 'closed' } });
    }
  });

  it('fails when the connection closes while it is waiting to reconnect', async () => {
    const client = await cutOffClient();
    const call = told(client.command('AssignResource', assign));
    connection.close();
    expect(await call).toMatchObject({ code: 'NO_LEADER', details: { reason: 'closed' } });
  });

  it('fails when the client closes while it is waiting to reconnect', async () => {
    const client = await cutOffClient();
    const calls = [client.query('ListTenants', {}), client.query('ListTenants', {})].map(told);
    await client.close();
    for (const error of await Promise.all(calls)) {
      expect(error).toMatchObject({ details: { reason: 'closed' } });
    }
    expect(client.statistics().pending).toBe(0);
  });

  it('has an unknown outcome if it was already sent', async () => {
    broker.answer('metad.v1.cmd.*.*', () => null);
    const options = { namespace: 'prod', clock, routing: 'any' } as const;
    const client = await MetadClient.over(connection, options);
    const call = told(client.command('AssignResource', assign));
    await clock.advance(10);
    connection.close();
    await client.close();
    await clock.advance(2_000);
    expect(await call).toMatchObject({ code: 'OUTCOME_UNKNOWN', definite: false });
  });
});

describe('the rejection of a retry after a lost reply', () => {
  const position = 'm1.aa.1.7';

  async function errorAfter(replies, send = (client) => client.command('AssignResource', assign)) {
    broker.answer('metad.v1.cmd.*.*', () => replies.shift()?.toBody() ?? null);
    const client = await MetadClient.over(connection, { namespace: 'prod', clock, routing: 'any' });
    const call = told(send(client));
    await clock.advance(10_000);
    return call;
  }

  it.each([
    ['RULE_VIOLATED', { rule: 'secret-key-missing' }],
    ['RULE_VIOLATED', { rule: 'feature-level' }],
    ['INVALID_ARGUMENT', {}],
    ['UNKNOWN_COMMAND', {}],
    ['CROSS_PARTITION', {}],
    ['COMMAND_ID_REUSED', { position }],
  ])('leaves the outcome unknown if it is %s with %j', async (code, details) => {
    expect(await errorAfter([null, new MetadError(code, 'the cause', details)])).toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      message: expect.stringContaining('the cause'),
      details: { lastCode: code },
    });
  });

  it('ends the call if the cluster has forgotten the id', async () => {
    const details = { rule: 'command-id-forgotten' };
    const forgotten = new MetadError('OUTCOME_UNKNOWN', 'no longer remembered', details);
    const replies = [null, forgotten, forgotten];
    expect(await errorAfter(replies)).toMatchObject({ message: forgotten.message, details });
    expect(replies).toHaveLength(1);
  });

  it.each([
    ['RULE_VIOLATED', { position }],
    ['NOT_FOUND', { position }],
    ['ALREADY_OWNED', { ticket: 'a' }],
  ])('is the outcome if it is %s with %j', async (code, details) => {
    expect(await errorAfter([null, new MetadError(code, '', details)])).toMatchObject({ code });
  });
});

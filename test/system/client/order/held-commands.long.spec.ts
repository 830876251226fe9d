import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { refusal, SimulatedNodes } from '../../../fixtures/simulated-nodes.js';

const range = (length) => Array.from({ length }, (_, at) => at);
const codeOf = (call) =>
  call.then(
    () => 'ok',
    ({ code, message }) => code ?? message,
  );

let nodes: SimulatedNodes;
let client;

beforeEach(async () => {
  nodes = new SimulatedNodes();
  client = await nodes.connect();
});
afterEach(() => nodes.close());

const put = (name, text, options = {}) => client.command('PutNote', { name, text }, options);
const place = (tenantId, cell, options = {}) =>
  client.command('PlaceTenant', { tenantId, cell }, options);
const commands = () => nodes.received.filter(({ command }) => command !== undefined);
const textOf = async (name) =>
  (await (await nodes.metad.client('prod')).find('GetNote', { name }))?.item.data.text;

/** Refuses every command that mentions `stuck`, until the returned function is called. */
function refuseStuck() {
  let isRefusing = true;
  nodes.handle = (body, execute) =>
    isRefusing && JSON.stringify(body).includes('stuck')
      ? refusal('writesPaused', 1_000)
      : execute(body);
  return () => void (isRefusing = false);
}

describe('behind a command that is being retried', () => {
  let accept, first;

  beforeEach(async () => {
    accept = refuseStuck();
    first = Promise.all([put('a', 'stuck'), place('a', 'stuck')]);
    await nodes.clock.advance(10);
  });
  afterEach(async () => {
    accept();
    await nodes.run(first);
  });

  const toA = { command: 'PutNote', data: { name: 'a', text: 'later' } };
  const toB = { command: 'PutNote', data: { name: 'b', text: 'later' } };
  const readA = { command: 'get', data: { kind: 'note', id: 'a' } };

  it.each(
    Object.entries({
      'a command': () => put('a', 'later'),
      'a command of another session': () => client.newSession().command('PutNote', toA.data),
      'a command whose data has toJSON': () =>
        client.command('PutNote', { toJSON: () => toA.data }),
      'a batch': () => client.batch([toA]),
      'a transaction': () => client.transaction([toB, toA]),
      'a transaction that only reads the record': () => client.transaction([readA, toB]),
    }),
  )('%s waits', async (_title, send) => {
    const later = send();
    await nodes.clock.advance(3_000);
    expect([await textOf('a'), await textOf('b')]).toEqual([undefined, undefined]);
    accept();
    await nodes.run(later);
  });

  it.each(
    Object.entries({
      'another record': () => put('b', 'later'),
      'the same id of another kind': () =>
        client.command('PutRoute', { table: 'a', routeId: 'r', match: {}, target: {} }),
      'the same record of another namespace': () => client.in('other').command('PutNote', toA.data),
      'a dry run': () => put('a', 'later', { dryRun: true }),
    }),
  )('%s does not wait', async (_title, send) => {
    let isSettled = false;
    void codeOf(send()).then(() => (isSettled = true));
    await nodes.clock.advance(0);
    expect(isSettled).toBe(true);
  });

  it('a call keeps its timeout and its signal, and its successor its place', async () => {
    const controller = new AbortController();
    const timed = put('a', 'timed', { timeoutMs: 300 }).catch((error) => error);
    const aborted = codeOf(put('a', 'aborted', { signal: controller.signal }));
    const last = put('a', 'last');
    await nodes.clock.advance(300);
    expect(await timed).toMatchObject({ definite: true, details: { limit: 'writesPaused' } });
    controller.abort(new Error('no longer needed'));
    expect(await aborted).toBe('no longer needed');
    accept();
    await nodes.run(last);
    expect(JSON.stringify(commands())).not.toMatch(/timed|aborted/);
    expect(await textOf('a')).toBe('last');
  });

  it('each call keeps its own outcome', async () => {
    const calls = [
      put('a', 'one', { expect: { absent: true } }),
      put('a', 7),
      put('a', 'two', { expect: { text: 'stuck' } }),
      client.command('DeleteNote', { name: 'a' }),
      client.command('DeleteNote', { name: 'a' }),
    ].map(codeOf);
    accept();
    const codes = ['PRECONDITION_FAILED', 'INVALID_ARGUMENT', 'ok', 'ok', 'NOT_FOUND'];
    expect(await nodes.run(Promise.all(calls))).toEqual(codes);
  });
});

it('neither holds a renewal or a lock, nor a command behind them', async () => {
  const key = { tenantId: 'acme', resourceId: 'db' };
  await place('acme', 'eu');
  await client.command('AssignResource', { ...key, node: 'n1' });
  const claim = { ...key, owner: 'me', ttlMs: 9_000 };
  const { fence } = await client.command('ClaimOwnership', claim);
  const stuck = { meta: { reason: 'stuck' }, timeoutMs: 5_000 };
  const renew = (options) =>
    client.command('ClaimOwnership', claim, { ...options, expect: { fence } });
  const assign = (options) => client.command('AssignResource', { ...key, node: 'n1' }, options);
  const lock = (options) =>
    client.command('_AcquireLock', { group: 'g', name: 'n', owner: 'me', ttlMs: 9_000 }, options);
  refuseStuck();
  const refused = [renew(stuck), lock(stuck)].map(codeOf);
  await Promise.all([assign(), lock()]);
  refused.push(codeOf(assign(stuck)));
  await renew();
  expect(await nodes.run(Promise.all(refused))).toEqual(Array(3).fill('OVERLOADED'));
});

it('lets the function of an update write the same record', async () => {
  const own = await nodes.metad.client('prod');
  await own.command('PutNote', { name: 'a', text: 'old' });
  await own.update('note', 'a', async (data) => {
    await own.command('PutNote', data);
    return { ...data, text: 'new' };
  });
  expect(await textOf('a')).toBe('new');
});

it('counts held calls toward pendingMax, and still sends those for which they wait', async () => {
  client = await nodes.connect({ pendingMax: 10 });
  const accept = refuseStuck();
  const calls = [place('a', 'stuck')];
  await nodes.clock.advance(10);
  calls.push(...range(10).map((at) => place('a', String(at))));
  await nodes.clock.advance(10);
  expect(client.statistics().pending).toBe(10);
  const excess = place('b', 'eu', { timeoutMs: 100 }).catch(({ details }) => details);
  expect(await nodes.run(excess)).toEqual({ reason: 'full' });
  accept();
  await nodes.run(Promise.all(calls));
  expect(client.statistics().pending).toBe(0);
});

it.each([
  ['its own ids', () => ({})],
  ["the caller's ids", () => ({ commandId: randomUUID() })],
])(
  'completes 5,000 puts of one record with %s in time, despite a refusal',
  async (_, options) => {
    nodes.handle = async (body, execute) => {
      const isRefused = nodes.received.length === 100;
      const reply = isRefused ? refusal('commands') : await execute(body);
      await nodes.sleep(10);
      return reply;
    };
    await nodes.run(Promise.all(range(5_000).map((at) => put('a', String(at), options()))));
    expect(await textOf('a')).toBe('4999');
    expect(commands().length).toBeLessThan(6_500);
  },
  60_000,
);

it('continues after an unknown outcome', async () => {
  nodes.handle = (body, execute) => (body.data?.text === 'lost' ? null : execute(body));
  const calls = [put('a', 'lost', { timeoutMs: 1_000 }), put('a', 'next')].map(codeOf);
  expect(await nodes.run(Promise.all(calls))).toEqual(['OUTCOME_UNKNOWN', 'ok']);
});

it('sends a command that the field after makes too large without it', async () => {
  const tooLarge = new MetadError('TOO_LARGE', 'as simulated').toBody();
  nodes.handle = (body, execute) => (body.after ? tooLarge : execute(body));
  await nodes.run(Promise.all(range(3).map((at) => put('a', String(at)))));
  expect(await textOf('a')).toBe('2');
});

describe('the question for keys', () => {
  const questions = () => nodes.received.filter(({ keysOf }) => keysOf !== undefined);

  it('is asked once, and only when commands overlap', async () => {
    await put('a', 'one');
    await put('a', 'two');
    await Promise.all([place('a', 'eu'), place('b', 'eu')]);
    expect(questions()).toEqual([]);
    await Promise.all([put('a', 'one'), put('b', 'two')]);
    await Promise.all([put('a', 'one'), client.command('DeleteNote', { name: 'a' })]);
    expect(questions()).toEqual([{ keysOf: ['PutNote'] }]);
  });

  it('is repeated if it is lost', async () => {
    nodes.handle = (body, execute) =>
      body.keysOf && questions().length < 3 ? null : execute(body);
    await nodes.run(Promise.all([put('a', 'one'), put('a', 'two')]));
    expect(await textOf('a')).toBe('two');
  });

  it('leaves an unknown or forbidden command its error', async () => {
    const connection = nodes.newConnection();
    connection.forbidden.add('metad.v1.cmd.prod.DeleteNote');
    client = await nodes.connect({}, connection);
    const send = (name) => client.command(name, { name: 'a' });
    const calls = [put('a', 'one'), send('DeleteNote'), send('PutNothing'), put('a', 'two')];
    const codes = await nodes.run(Promise.all(calls.map(codeOf)));
    expect(codes).toEqual(['ok', 'FORBIDDEN', 'UNKNOWN_COMMAND', 'ok']);
    expect(await textOf('a')).toBe('two');
  });

  it('ends with the client', async () => {
    nodes.handle = () => null;
    const calls = [put('a', 'one'), put('a', 'two')].map(codeOf);
    await nodes.clock.advance(10);
    await client.close();
    expect(await nodes.run(Promise.all(calls))).toEqual(['OUTCOME_UNKNOWN', 'NO_LEADER']);
  });

  it('makes the client send at once while a guard rejects it', async () => {
    const rejection = new MetadError('FORBIDDEN', 'the request has no data').toBody();
    const slowly = async (body, execute) => (await nodes.sleep(50), execute(body));
    nodes.handle = (body, execute) => (body.keysOf ? rejection : slowly(body, execute));
    const burst = () => Promise.all(range(20).map((at) => put(`r${at % 2}`, String(at))));
    const sent = burst();
    await nodes.clock.advance(1);
    expect(commands().map(({ data, after }) => after ?? Number(data.text))).toEqual(range(20));
    await nodes.run(sent);
    nodes.handle = slowly;
    await nodes.clock.advance(60_000);
    await nodes.run(burst());
    await nodes.run(burst());
    expect(commands().at(-1).after).toHaveLength(1);
  });
});

it('sends the first attempts for all records in the order of the calls', async () => {
  const calls = range(2).flatMap(() => [
    place('acme', 'eu'),
    client.command('AssignResource', { tenantId: 'acme', resourceId: 'db', node: 'n1' }),
    client.command('ReleaseResource', { tenantId: 'acme', resourceId: 'db' }),
    client.command('EvictTenant', { tenantId: 'acme' }),
  ]);
  expect(await nodes.run(Promise.all(calls.map(codeOf)))).toEqual(Array(8).fill('ok'));
  expect(commands()).toHaveLength(8);
});

import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { eventually } from '../../../../test/fixtures/eventually.js';
import { BerthKind, CraneKind, kinds } from '../../../../test/types/generated/metad-kinds.js';
import { eventsOf } from '../cqrs/index.js';
import { MemoryMetad } from '../testing/index.js';

let [memory, metad, berths] = [] as any[];
const ship = 'ada';

beforeEach(async () => {
  memory = new MemoryMetad({ kinds, gathered: 'none' });
  metad = await memory.client('prod');
  berths = metad.kind(BerthKind);
  await berths.command('MoorShip', { ship, at: 'd1' });
});
afterEach(() => memory.close());

const dockOf = async (id = ship) => (await berths.get(id)).data.dock;
const history = async () => (await metad.query('GetHistory', { kind: 'berth', id: ship })).items;

it('sends declared commands by name, through a handle, and as steps', async () => {
  const move = (to, name = ship) => berths.steps.command('MoveShip', { ship: name, to });
  await metad.command('MoveShip', { ship, to: 'd2' });
  await metad.batch([move('d3'), move('d4')]);
  const moor = berths.steps.command('MoorShip', { ship: 'bea', at: 'd1' });
  await metad.transaction([move('d5'), moor, move('d6', 'bea')]);
  const docks = (await history()).map(({ record }) => record.data.dock);
  expect([docks, await dockOf('bea')]).toEqual([['d1', 'd2', 'd3', 'd4', 'd5'], 'd6']);
  await expect(metad.command('MoveShip', { ship, to: 'd5' })).rejects.toThrow('is there already');
});

it('keeps the order of declared commands that are not awaited', async () => {
  const docks = ['d2', 'd3', 'd4', 'd5'];
  await Promise.all(docks.map((to) => berths.command('MoveShip', { ship, to })));
  expect((await history()).slice(1).map(({ intent }) => intent.input.to)).toEqual(docks);
});

it('gives the same origin in a watch and in the history', async () => {
  const changes = metad.kind(BerthKind).watch({}, { from: 'snapshot' })[Symbol.asyncIterator]();
  while ((await changes.next()).value.event !== 'snapshot-end');
  const meta = { correlationId: 'voyage-1', causationId: 'order-7' };
  await berths.command('MoveShip', { ship, to: 'd2', due: new Date(0) }, { meta });
  const input = { to: 'd2', tugs: 1, due: '1970-01-01T00:00:00.000Z' };
  const origin = { intent: { command: 'MoveShip', event: 'ShipMoved', input }, ...meta };
  expect((await changes.next()).value).toMatchObject({ type: 'BerthChanged', ...origin });
  expect((await history()).at(-1)).toMatchObject({ type: 'BerthChanged', ...origin });
  await berths.patch({ ship, note: 'painted' });
  expect((await changes.next()).value).not.toHaveProperty('intent');
  await changes.return();
});

it('rejects a function in the place of an input, and omits a method named like a field', async () => {
  class Move {
    ship = ship;
    to = 'd2';
  }
  const move = (more) => berths.command('MoveShip', Object.assign(new Move(), more));
  await expect(move({ due: () => 1 })).rejects.toThrow(/data\.due/);
  await move({ note: () => 1 });
  expect(await dockOf()).toBe('d2');
});

it('takes ifExists for a declared deletion', async () => {
  const scrap = (options?) => berths.command('ScrapShip', { ship }, options);
  expect((await scrap({ ifExists: true })).outcome).toBe('applied');
  expect((await scrap({ ifExists: true })).outcome).toBe('noop');
  await metad.batch([berths.steps.command('ScrapShip', { ship }, { ifExists: true })]);
  await expect(scrap()).rejects.toMatchObject({ code: 'NOT_FOUND' });
});

it('keeps the fields with commandsOnly in a put and an update, and refuses to change them', async () => {
  const { record } = await berths.command('MoveShip', { ship, to: 'd2' });
  await berths.put({ ship, note: 'a' });
  await berths.update(ship, (data) => ({ ...data, note: `${data.note}b` }));
  await metad.update('berth', ship, ({ note }) => ({ ship, note: `${note}c` }));
  expect((await berths.get(ship)).data).toEqual({ ...record.data, note: 'abc' });
  await expect(berths.update(ship, (data) => ({ ...data, dock: 'd3' }))).rejects.toThrow(
    'send MoveShip or TowShip',
  );
});

it('reconciles what a declared command has changed, and cleans up after a declared deletion', async () => {
  const cranes = metad.kind(CraneKind);
  const reconciler = metad.reconcile(
    CraneKind,
    { name: 'parking', finalizer: 'dismantle' },
    {
      reconcile: ({ data }) => ({ status: data.parked ? 'parked' : 'working' }),
      finalize() {},
    },
  );
  await cranes.put({ crane: 'c1' });
  await cranes.command('ParkCrane', { crane: 'c1' });
  await eventually('it is parked', async () => (await cranes.get('c1')).data.status === 'parked');
  await cranes.command('RetireCrane', { crane: 'c1', why: 'rust' });
  await eventually('it is gone', async () => (await cranes.find('c1')) === null);
  await reconciler.close();
});

it('sends the commands of a declaration that is written in TypeScript', async () => {
  const CounterKind = {
    kind: 'counter',
    about: 'A counter',
    key: ['name'],
    fields: { count: { type: 'integer', default: 0 } },
    commands: { Increment: { set: { count: 'self.count + 1' }, event: 'Incremented' } },
  };
  await memory.applyKind(CounterKind);
  const counters = metad.kind({ ...CounterKind, keepUnknownFields: true });
  await counters.put({ name: 'a' });
  expect((await counters.command('Increment', { name: 'a' })).record.data.count).toBe(1);
});

it('answers the retry of a command that is no longer valid, and keeps its former events', async () => {
  const by = { type: 'integer' };
  const add = { input: { by }, set: { count: 'self.count + input.by' }, event: 'Added' };
  const fields = { count: { type: 'integer', default: 0 } };
  const counter = (commands) => ({
    kind: 'counter',
    about: 'A counter',
    key: ['name'],
    fields,
    commands,
  });
  await memory.applyKind(counter({ Add: add }));
  await metad.command('PutCounter', { name: 'a' });
  const commandId = randomUUID();
  const send = (options = {}) => metad.command('Add', { name: 'a', by: 5 }, options);
  const { version } = await send({ commandId });
  const retired = counter({ Add: { retired: true, event: 'Raised', formerEvents: ['Added'] } });
  for (const [kind, code, dropEvents] of [
    [counter({ Add: { ...add, input: { by: { ...by, max: 1 } } } }), 'INVALID_ARGUMENT'],
    [retired, 'UNKNOWN_COMMAND'],
    [parseKindDeclaration(retired, []), 'UNKNOWN_COMMAND'],
    [counter({}), 'UNKNOWN_COMMAND', ['Added', 'Raised']],
  ]) {
    await memory.applyKind(kind, { dropEvents });
    expect(await send({ commandId })).toMatchObject({ outcome: 'duplicate', version });
    await expect(send()).rejects.toMatchObject({ code });
  }
  const { items } = await metad.query('GetHistory', { kind: 'counter', id: 'a' });
  const { Added, Raised } = eventsOf(parseKindDeclaration(retired, []));
  expect([Added, Raised].map((event) => event.matches(items.at(-1)))).toEqual([true, false]);
});

import { describe, expect, it } from '@jest/globals';
import { toApiRecordBody } from '@metad/state-machine';
import { applyResultToError, partitionWith } from '@metad/state-machine/testing';
import { buildRevertRequest } from './changed-record.js';
import { executeUndoPlan } from './execute-plan.js';
import { planUndo } from './plan.js';
import { selectReverts } from './select-reverts.js';

const HOST = {
  kind: 'host',
  about: 'Hosts',
  key: ['host'],
  fields: { slots: { type: 'integer', min: 0 }, free: { type: 'integer', remainderOf: 'slots' } },
};
const machineWith = (host, rule = 'has(self.host)') => ({
  kind: 'machine',
  about: 'Machines',
  key: ['name'],
  references: [{ kind: 'host', by: ['host'] }],
  consumes: 'host.free',
  fields: { host: { optional: true, ...host } },
  checks: { placed: { rule } },
});
const range = (length) => Array.from({ length }, (_, at) => at);
const hostsUpTo = (count) => range(count).map((n) => `h${n}`);

function createLog(isGathered, ...kinds) {
  const log = Object.assign(partitionWith(...kinds), { level: 8, isGathered });
  const send = (command, data) => expect(log.send(command, data).outcome.rejection).toBeUndefined();
  return { log, send };
}

/** Runs `change`, and plans its undo. `apply` checks that the plan restores every machine. */
async function planUndoOf(log, change, batches = []) {
  const read = () => [...log.machine.records.records('machine')].map((one) => toApiRecordBody(one));
  const before = new Map(read().map((record) => [record.id, record]));
  change();
  const sender = (run) => async (request) => {
    const { namespace: _, ...body } = buildRevertRequest(request);
    const result = run(request.steps.length > 1 ? 'Transaction' : 'SetRecord', body);
    return result.outcome.accepted ? null : applyResultToError(result);
  };
  const changed = read().map((now) => ({ ...now, before: before.get(now.id), now, last: {} }));
  const kinds = new Map(log.machine.kinds.declarations.map((one) => [one.kind, one]));
  const plan = await planUndo(selectReverts(changed, kinds), batches, {
    readRemainder: async ({ id }) => log.machine.lookup('host', 'prod', id).value.free,
    dryRun: sender((name, body) =>
      log.machine.dryRun('prod', name, { commandId: log.freshId(), ...body }, log.stamp()),
    ),
    listChildren: async () => [],
    readDetours: async ({ id }) =>
      log.applied
        .flatMap(({ changes }) => changes)
        .filter(({ key, version }) => key === id && version > before.get(id).version)
        .map(({ after }) => after.value),
  });
  const apply = async () => {
    expect(plan.conflicts.map(({ reason }) => reason)).toEqual([]);
    // The requests of a round are concurrent, so they may arrive in any order.
    const rounds = plan.rounds.map((round) => round.toReversed());
    const send = sender((name, { data, ...envelope }) => log.send(name, data, envelope));
    expect(await executeUndoPlan({ rounds }, send)).toEqual([]);
    for (const { id, data } of read()) expect(data).toEqual(before.get(id).data);
  };
  return { plan, apply };
}

/** Creates hosts with one slot each. The machine `mN` is on the host `hN`, unless that is `spare`. */
function fillHosts(machine, count, spare) {
  const { log, send } = createLog(true, HOST, machine);
  for (const n of range(count)) {
    send('PutHost', { host: `h${n}`, slots: 1 });
    if (n !== spare) send('PutMachine', { name: `m${n}`, host: `h${n}` });
  }
  const move = (machine, host) => send('PatchMachine', { name: `m${machine}`, host: `h${host}` });
  /** Moves each machine to the host of the one before it, by way of the spare host. */
  const rotate = (ring) => {
    move(ring[0], spare);
    for (const [at, n] of ring.slice(1).entries()) move(n, ring[at]);
    move(ring[0], ring.at(-1));
  };
  return { log, send, move, rotate };
}

describe.each([
  ['any id', machineWith({ type: 'id' })],
  ['one of few ids', machineWith({ type: 'text', pattern: '^h[0-9]$' })],
  ['an enum', machineWith({ type: 'enum', values: hostsUpTo(10) })],
  [
    'one that a check lists',
    machineWith({ type: 'id' }, `has(self.host) && self.host in ${JSON.stringify(hostsUpTo(10))}`),
  ],
])('machines that traded full hosts, where a host is required and is %s,', (_, machine) => {
  const several = [
    [0, 1],
    [3, 4, 5],
    [6, 7],
  ];

  it.each([[[[0, 1]]], [[[0, 1, 3, 4, 5, 6]]], [several]])('return from %j', async (rings) => {
    const { log, rotate } = fillHosts(machine, 10, 2);
    await (await planUndoOf(log, () => rings.forEach(rotate))).apply();
  });

  it('return from several cycles in one transaction', async () => {
    const { log, rotate } = fillHosts(machine, 10, 2);
    const changes = several.flat().map((n) => ({ kind: 'machine', id: `m${n}`, version: 999 }));
    const batches = [{ namespace: 'prod', changes }];
    const { plan, apply } = await planUndoOf(log, () => several.forEach(rotate), batches);
    expect(plan.rounds.flat()).toHaveLength(1);
    await apply();
  });
});

it('returns from the longest cycle that fits a transaction', async () => {
  const { log, rotate } = fillHosts(machineWith({ type: 'id' }), 128, 127);
  await (await planUndoOf(log, () => rotate(range(127)))).apply();
});

it.each([
  [{ type: 'enum', values: hostsUpTo(60) }],
  [
    { type: 'text', pattern: '^h[0-9]{1,2}$' },
    "has(self.host) && self.host in ['h0', 'h1', 'h17']",
  ],
])('finds the spare host in the history if no guess fits (case %#)', async (...[host, rule]) => {
  const { log, send } = createLog(true, HOST, machineWith(host, rule));
  const move = (name, to) => send('PutMachine', { name, host: to });
  for (const name of hostsUpTo(60))
    send('PutHost', { host: name, slots: Number(['h0', 'h1', 'h17'].includes(name)) });
  move('m0', 'h0');
  move('m1', 'h1');
  const { apply } = await planUndoOf(log, () => {
    move('m0', 'h17');
    move('m1', 'h0');
    move('m0', 'h1');
  });
  await apply();
});

it('is not bound by a check with oldSelf in an interim state', async () => {
  const host = { type: 'enum', values: hostsUpTo(2) };
  const { log, send } = fillHosts(machineWith(host, 'has(self.host) || !has(oldSelf.host)'), 2);
  const { apply } = await planUndoOf(log, () => {
    send('PatchHost', { host: 'h1', slots: 2 });
    send('PatchMachine', { name: 'm0', host: 'h1' });
    send('PatchMachine', { name: 'm1', host: 'h0' });
    send('PatchHost', { host: 'h1', slots: 1 });
  });
  await apply();
});

describe('the only spare host', () => {
  const machine = machineWith({ type: 'enum', values: hostsUpTo(4) });

  it('is borrowed after another machine has left it', async () => {
    const { log, move, rotate } = fillHosts(machine, 4, 2);
    const { apply } = await planUndoOf(log, () => {
      rotate([0, 1]);
      move(3, 2);
    });
    await apply();
  });

  it('is not borrowed after another machine has returned to it', async () => {
    const { log, move, rotate } = fillHosts(machine, 4, 3);
    move(2, 3);
    const { apply } = await planUndoOf(log, () => {
      move(2, 2);
      rotate([0, 1]);
    });
    await apply();
  });

  it('causes a conflict in the plan if it is gone', async () => {
    const { log, send, rotate } = fillHosts(machine, 4, 2);
    const { plan } = await planUndoOf(log, () => {
      rotate([0, 1]);
      send('PatchHost', { host: 'h2', slots: 0 });
    });
    expect(plan.reverts).toEqual([]);
    expect(plan.conflicts.map(({ reason }) => reason)).toEqual([
      expect.stringContaining('no spare value'),
      expect.stringContaining('only together with'),
    ]);
  });
});

describe.each([true, false])('machines that traded unique values (gathered: %s)', (isGathered) => {
  it.each([
    [{ type: 'integer', optional: true }, 'has(self.port)'],
    [{ type: 'integer' }, 'self.port >= 0 && self.port < 6'],
    [{ type: 'integer', min: 0, max: 5 }, 'true'],
  ])('return if the field is %j and a check requires %s', async (port, rule) => {
    const { log, send } = createLog(isGathered, {
      kind: 'machine',
      about: 'Machines',
      key: ['rack', 'name'],
      fields: { port },
      unique: [['port']],
      checks: { valid: { rule } },
    });
    const put = (n, value) => send('PutMachine', { rack: 'r', name: `m${n}`, port: value });
    for (const n of [0, 1, 3, 4, 5]) put(n, n);
    const { apply } = await planUndoOf(log, () => {
      for (const [one, other] of [
        [0, 1],
        [3, 4],
      ]) {
        put(one, 2);
        put(other, one);
        put(one, other);
      }
    });
    await apply();
  });
});

import { randomUUID } from 'node:crypto';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { commandEnvelopeSchema } from '@metad/contract/requests';
import { toRewriteCommandId } from '@metad/kinds/rules';
import { replayLog } from '@metad/raft';
import { EMPTY_RAFT_CONFIG, machine, reservation } from '@metad/state-machine/testing';
import { changeLayoutInMemory, storeLayout } from '@metad/backup/testing/memory-layout-change.js';
import { DrivenPartitions } from '../fixtures/driven-partitions.js';

const meta = { correlationId: 'order-7', causationId: 'click-1' };
const steps = (...pairs) => ({ commands: pairs.map(([command, data]) => ({ command, data })) });
const reserve = (name, more = {}) => ['PutReservation', { machine: 'm', name, cpu: 1, ...more }];

beforeAll(loadKeyHashFunction);

/** Returns a cluster with a machine, and a function that lists the origins since its last call. */
async function start(level = 10) {
  const cluster = new DrivenPartitions(false, level);
  cluster.declare({ ...machine, cascade: true }, reservation);
  await cluster.send('PutMachine', { machine: 'm', cpu: 8 });
  let seen = 1;
  const origins = () => {
    const changes = cluster.changes.slice(seen);
    seen += changes.length;
    return changes.map(({ key, origin }) => [key, origin]);
  };
  return { cluster, origins };
}

const [remainder, rewrite, cascade] = ['remainder', 'rewrite', 'cascade'].map((cause) => ({
  cause,
}));
const label = { type: 'text', optional: true, from: 'self.name' };

/** For each cause, what follows the creation of the reservations `a` and `b`, and its origins. */
const CAUSES = {
  'a put': [
    (cluster) => cluster.send(...reserve('c'), { meta }),
    [
      ['m/c', meta],
      ['m', { ...meta, ...remainder }],
    ],
  ],
  'an expiry': [
    (cluster) => cluster.advance(2_000),
    [
      ['m/b', { cause: 'expiry' }],
      ['m', remainder],
    ],
  ],
  'an undo': [
    ({ logs }) =>
      logs.map(
        (log) =>
          log.machine.records.size > 0 &&
          log.send(
            'SetRecord',
            { kind: 'reservation', id: 'm/a', data: null },
            { commandId: randomUUID() },
          ),
      ),
    [
      ['m/a', { cause: 'set' }],
      ['m', remainder],
    ],
  ],
  'a cascade': [
    async (cluster) => {
      await cluster.send('DeleteMachine', { machine: 'm' });
      await cluster.advance(0);
    },
    [
      ['m', undefined],
      ['m/a', cascade],
      ['m', remainder],
      ['m/b', cascade],
      ['m', remainder],
      ['m', cascade],
    ],
  ],
  'a kind change': [
    async (cluster) => {
      cluster.declare({ ...reservation, fields: { ...reservation.fields, label } });
      while (await cluster.finishStep('reservation'));
    },
    [
      ['m/a', rewrite],
      ['m/b', rewrite],
    ],
  ],
  'the removal of a kind': [
    async (cluster) => {
      cluster.changeKinds({ type: 'RemoveKind', kind: 'reservation', withRecords: true });
      while (await cluster.finishStep('reservation'));
    },
    [
      ['m/a', rewrite],
      ['m', remainder],
      ['m/b', rewrite],
      ['m', remainder],
    ],
  ],
};

describe('the origin of a change', () => {
  it.each(Object.entries(CAUSES))(
    'names %s, but not below level 10',
    async (_, [act, expected]) => {
      for (const level of [9, 10]) {
        const { cluster, origins } = await start(level);
        await cluster.send('Batch', steps(reserve('a'), reserve('b', { ttlMs: 1_000 })));
        origins();
        await act(cluster);
        expect(origins()).toEqual(
          expected.map(([key, origin]) => [key, level < 10 ? undefined : origin]),
        );
      }
    },
  );

  it('is that of an edit which a batch merges with remainders', async () => {
    const { cluster, origins } = await start();
    const edit = (cpu) => ['PatchMachine', { machine: 'm', cpu }];
    const ofMachine = async (...pairs) => {
      await cluster.send('Batch', steps(...pairs));
      return origins().filter(([key]) => key === 'm');
    };
    expect(await ofMachine(edit(9), reserve('a'))).toEqual([['m', undefined]]);
    expect(await ofMachine(reserve('b'), edit(10), reserve('c'))).toEqual([['m', undefined]]);
    expect(cluster.changes.findLast(({ key }) => key === 'm')).toMatchObject({
      before: { value: { cpu: 9, freeCpu: 8 } },
      after: { value: { cpu: 10, freeCpu: 7 } },
      data: { cpu: 10, freeCpu: 7 },
    });
    expect(await ofMachine(reserve('d'), reserve('e'))).toEqual([['m', remainder]]);
  });

  it('has no cause that a client has chosen', async () => {
    const { cluster, origins } = await start();
    const commandId = toRewriteCommandId('01234567-89ab-4def-8123-456789abcdef');
    await cluster.send('PatchMachine', { machine: 'm', cpu: 9 }, { commandId });
    expect(origins()).toEqual([['m', undefined]]);
    const isValid = (given) =>
      commandEnvelopeSchema.safeParse({ commandId, data: {}, meta: given }).success;
    expect([isValid(meta), isValid(rewrite)]).toEqual([true, false]);
  });
});

describe('an intent', () => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  const RENAME = {
    input: { to: { type: 'text' } },
    set: { host: 'input.to' },
    event: 'SiteRenamed',
  };
  const site = (commands) => ({
    kind: 'site',
    about: 'Sites',
    key: ['name'],
    fields: { host: { type: 'text', optional: true } },
    uniqueInNamespace: ['host'],
    commands,
  });
  const originsIn = (changes) => changes.flatMap(({ origin }) => origin ?? []);
  const sorted = (origins) =>
    origins.toSorted((a, b) => a.intent.input.to.localeCompare(b.intent.input.to));
  const renamed = (to, event = 'SiteRenamed') => ({
    intent: { command: 'RenameSite', event, input: { to } },
  });
  const EXPECTED = [
    ...names.map((name) => ({ ...renamed(name), ...meta })),
    renamed('x'),
    renamed('y', 'HostSet'),
  ];

  /** Renames in a transaction, and in a command whose part is open while its declaration changes. */
  async function rename() {
    const cluster = new DrivenPartitions(false);
    cluster.declare(site({ RenameSite: RENAME }));
    for (const name of names) await cluster.send('PutSite', { name });
    await cluster.send(
      'Transaction',
      steps(...names.map((name) => ['RenameSite', { name, to: name }])),
      { meta },
    );
    const change = (commands, dropped) =>
      cluster.changeKinds({ type: 'ApplyKind', written: site(commands), dropEvents: [dropped] });
    cluster.afterNextEntry = () =>
      change({ RenameSite: { ...RENAME, event: 'HostSet' } }, 'SiteRenamed');
    await cluster.send('RenameSite', { name: 'a', to: 'x' });
    await cluster.send('RenameSite', { name: 'a', to: 'y' });
    change(undefined, 'HostSet');
    return cluster;
  }

  it('is the same on a replica that starts from a snapshot at any entry', async () => {
    const cluster = await rename();
    expect(sorted(originsIn(cluster.changes))).toEqual(EXPECTED);
    let openParts = 0;
    for (const log of cluster.logs) {
      for (const { index, term } of log.entries) {
        const changes = [];
        const replica = log.newMachine((entry) => changes.push(...entry.changes));
        await replica.restore(
          { index, term, conf: EMPTY_RAFT_CONFIG },
          log.replay(index).capture().chunks(),
        );
        openParts += replica.transactions.openPartCount;
        for (const entry of log.entries.slice(index)) replica.apply(entry, undefined);
        expect(changes).toEqual(log.applied.slice(index).flatMap((entry) => entry.changes));
      }
    }
    expect(openParts).toBeGreaterThan(names.length);
  });

  it('is the same in the transcript of a new layout', async () => {
    const { logs } = await rename();
    const { stores } = await changeLayoutInMemory(await storeLayout(logs), { partitions: 1 });
    const changes = [];
    const replica = logs[0].newMachine((entry) => changes.push(...entry.changes));
    await replayLog(replica, { read: (index) => stores.archive.read(1, index) });
    expect(sorted(originsIn(changes))).toEqual(EXPECTED);
  });
});

describe('the work of a batch', () => {
  const text = { type: 'text', optional: true, maxLength: 4_000 };
  const copies = Array.from({ length: 15 }, (_, at) => `copy${at}`);
  const note = (commands) => ({
    kind: 'note',
    about: 'Notes',
    key: ['name'],
    fields: {
      count: { type: 'integer', default: 0 },
      ...Object.fromEntries(copies.map((name) => [name, text])),
    },
    commands,
  });
  async function run(command, ...pairs) {
    const cluster = new DrivenPartitions(true);
    cluster.declare(note({ Run: { ...command, event: 'Ran' } }));
    await cluster.send('PutNote', { name: 'a' });
    return (await cluster.send('Batch', steps(...pairs))).rejection?.rule;
  }
  const long = 'x'.repeat(4_000);

  it('includes the steps that write a record which a declared step has enlarged', async () => {
    const fill = {
      input: { text },
      set: Object.fromEntries(copies.map((name) => [name, 'input.text'])),
    };
    const patches = (length) =>
      Array.from({ length }, (_, at) => ['PatchNote', { name: 'a', count: at + 1 }]);
    const first = ['Run', { name: 'a', text: long }];
    expect(await run(fill, first, ...patches(10))).toBeUndefined();
    expect(await run(fill, first, ...patches(100))).toBe('declared-work');
  });

  it('includes the inputs, with their defaults', async () => {
    const count = {
      input: { text: { type: 'text', maxLength: 4_080, default: 'x'.repeat(4_080) } },
      set: { count: 'self.count + 1' },
    };
    const runs = (length) => Array(length).fill(['Run', { name: 'a' }]);
    expect(await run(count, ...runs(100))).toBeUndefined();
    expect(await run(count, ...runs(128))).toBe('declared-work');
  });
});

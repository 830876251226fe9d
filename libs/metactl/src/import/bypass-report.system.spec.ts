import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { toApiRecordBody } from '@metad/state-machine';
import { applyResultToReply, partitionWith } from '@metad/state-machine/testing';
import { NotPermitted } from '@metad/terminal/errors.js';
import { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { BypassReport } from './bypass-report.js';
import { parseImportLine } from './import-line.js';
import { LineSender } from './line-sender.js';
import { SecretGuard } from './secret-guard.js';

const region = { type: 'id', default: 'eu' };
const CELL = {
  kind: 'cell',
  about: 'Cells',
  key: ['name'],
  fields: { region, state: { type: 'enum', values: ['active', 'draining'] } },
};
const open = { rule: "target.state == 'active'", message: 'closed' };
const near = { rule: 'target.region == self.region', message: 'too far' };
const shopWith = (whenSet, fields = {}) => ({
  kind: 'shop',
  about: 'Shops',
  key: ['name'],
  references: [{ kind: 'cell', by: ['cell'], whenSet }],
  fields: { region, cell: { type: 'id' }, ...fields },
});
const phase = {
  type: 'enum',
  values: ['new', 'live', 'legacy'],
  initial: ['new'],
  moves: { new: ['live'] },
  optional: true,
};
const shop = (name, cell, more = {}) => ({ kind: 'shop', data: { name, cell, ...more } });
const bypassOf = (name, rule) =>
  `warning: line 7: the import of shop prod/${name} bypasses ${rule}`;

/** Returns a partition with three cells, in which the shop `old` is in the only open one. */
function createPartition(declaration = shopWith({ open, near }, { phase, tier: phase })) {
  const log = Object.assign(partitionWith(CELL, declaration), { level: 11, isGathered: true });
  log.send('PutCell', { name: 'open', state: 'active' });
  log.send('PutCell', { name: 'shut', state: 'draining' });
  log.send('PutCell', { name: 'far', state: 'draining', region: 'us' });
  log.send('PutShop', shop('old', 'open').data);
  const declarationOf = (kind) => log.machine.kinds.registry.kind(kind).declaration;
  const kinds = new KindDeclarationResolver(async (verb, { kind } = {}) =>
    verb === 'list'
      ? { items: ['cell', 'shop'].map(declarationOf) }
      : { declaration: declarationOf(kind) },
  );
  const read = (kind, id) => {
    const stored = log.machine.lookup(kind, 'prod', id);
    return stored ? toApiRecordBody(stored) : null;
  };
  const command = async (_namespace, name, { data, dryRun, ...envelope }) =>
    applyResultToReply(
      dryRun
        ? log.machine.dryRun('prod', name, { data, ...envelope }, log.stamp())
        : log.send(name, data, envelope),
    );
  const target = { command, setRecord: (_, request) => command(_, 'SetRecord', request) };
  /** Returns the outcome of a line or the message of its rejection, followed by the warnings. */
  async function run(content, { mayRead = true, attempt = 'first', ...options } = {}) {
    const warnings = [];
    const bypassReport = new BypassReport(
      async ({ kind, id }) => {
        if (!mayRead) throw new NotPermitted('denied');
        const stored = read(kind, id);
        return stored && { kind: declarationOf(kind), data: stored.data };
      },
      (text) => warnings.push(text),
    );
    const sender = new LineSender(target, kinds, {
      label: '',
      bypass: true,
      bypassReport,
      ...options,
    });
    const line = parseImportLine(7, JSON.stringify(content), 'prod');
    const outcome = await sender.send(line, line.command, [], attempt).catch((error) => {
      if (error instanceof MetadError) return error.message;
      throw error;
    });
    return [outcome, ...warnings];
  }
  return { run, read, command, cellOf: (name) => read('shop', name)?.data.cell };
}

const CLOSED = (cell) => `the condition open (cell ${cell}: closed)`;
const HINT = '; to copy the record as it is, pass --bypass and --restart';
const FAR = 'the condition near (cell far: too far)';
const INITIAL = (field, value) =>
  `the initial values of ${field} (${field} begins as new, not ${value})`;

describe.each([
  ['a move into a closed cell', shop('old', 'shut'), [CLOSED('shut')], 'cell shut: closed'],
  ['a new record in a closed cell', shop('new', 'shut'), [CLOSED('shut')], 'cell shut: closed'],
  ['a move against two conditions', shop('old', 'far'), [CLOSED('far'), FAR], 'cell far: closed'],
  [
    'a change of a field that a condition reads',
    shop('old', 'open', { region: 'us' }),
    ['the condition near (cell open: too far)'],
    'cell open: too far',
  ],
  [
    'a record that takes enum steps',
    shop('new', 'shut', { phase: 'live' }),
    [CLOSED('shut')],
    'cell shut: closed',
  ],
  [
    'a record with unreachable enum values',
    shop('new', 'far', { phase: 'legacy', tier: 'legacy' }),
    [INITIAL('phase', 'legacy'), INITIAL('tier', 'legacy'), CLOSED('far'), FAR],
    'phase begins as new, not legacy',
  ],
])('the import of %s', (_, record, rules, rejection) => {
  const { name, cell } = record.data;
  const warned = ['applied', ...rules.map((rule) => bypassOf(name, rule))];

  it('names every bypassed rule, as its dry run does, but only once', async () => {
    const { run, cellOf } = createPartition();
    const before = cellOf(name);
    expect(await run(record, { dryRun: true })).toEqual(warned);
    expect(await run(record, { attempt: 'probe' })).toEqual(['applied']);
    expect(cellOf(name)).toBe(before);
    expect(await run(record)).toEqual(warned);
    expect(cellOf(name)).toBe(cell);
    expect(await run(record)).toEqual(['duplicate']);
    expect(await run(record, { label: 'again' })).toEqual(['noop']);
  });

  it('is rejected without --bypass, and can then be repeated with it', async () => {
    const { run, cellOf } = createPartition();
    const before = cellOf(name);
    expect(await run(record, { bypass: undefined, dryRun: true })).toEqual([rejection + HINT]);
    expect(await run(record, { bypass: undefined })).toEqual([rejection + HINT]);
    expect(cellOf(name)).toBe(before);
    expect(await run(record)).toEqual(warned);
  });
});

it.each([false, true])('imports a record that breaks no rule (bypass: %s)', async (bypass) => {
  const { run } = createPartition();
  expect(await run(shop('new', 'open', { phase: 'live' }), { bypass })).toEqual(['applied']);
});

it('writes a record whose target was missing in an earlier run', async () => {
  const { run } = createPartition();
  expect(await run(shop('new', 'late'), { bypass: false })).toEqual([
    expect.stringContaining('does not exist'),
  ]);
  await run({ kind: 'cell', data: { name: 'late', state: 'active', region: 'eu' } });
  expect(await run(shop('new', 'late'))).toEqual(['applied']);
});

it('names no condition that the stored record need not meet', async () => {
  const { run } = createPartition();
  await run(shop('old', 'shut'));
  expect(await run(shop('old', 'shut', { region: 'us' }))).toEqual([
    'applied',
    bypassOf('old', 'the condition near (cell shut: too far)'),
  ]);
});

it('finds a condition on a later enum step in a dry run too', async () => {
  const whenLive = { ...open, rule: `!has(self.phase) || self.phase != 'live' || ${open.rule}` };
  const { run } = createPartition(shopWith({ open: whenLive }, { phase }));
  const record = shop('new', 'shut', { phase: 'live' });
  expect(await run(record, { dryRun: true, bypass: false })).toEqual([`cell shut: closed${HINT}`]);
  for (const dryRun of [true, false])
    expect(await run(record, { dryRun })).toEqual(['applied', bypassOf('new', CLOSED('shut'))]);
});

it('says so if it may not read what the other conditions need', async () => {
  expect(await createPartition().run(shop('old', 'far'), { mayRead: false })).toEqual([
    'applied',
    bypassOf('old', CLOSED('far')),
    bypassOf('old', 'any other condition that it does not meet (not checked: denied)'),
  ]);
});

describe('a bypass that omits a stored secret', () => {
  const key = `sealed:00000001:${'A'.repeat(64)}`;
  const kind = { kind: 'shop', key: ['name'], fields: { key: { type: 'text', secret: true } } };

  /** Returns the secret that is written, followed by the warnings. */
  async function overwrite({ mayRead = true, given = {} }) {
    const results = [];
    const setRecord = async (_, { data }) => {
      results.push(data.data.key);
      return { outcome: 'applied' };
    };
    const readRecord = async () => {
      if (!mayRead) throw new NotPermitted('denied');
      return { kind: 'shop', namespace: 'prod', id: 'a', data: { name: 'a', key } };
    };
    const options = { readRecord, warn: (text) => results.push(text) };
    const guard = new SecretGuard({ setRecord }, { find: async () => kind }, options);
    const data = { kind: 'shop', id: 'a', data: { name: 'a', ...given } };
    await guard.setRecord('prod', { data, expect: { version: 3 } });
    return results;
  }

  it('keeps it, or writes nothing', async () => {
    expect(await overwrite({})).toEqual([key]);
    await expect(overwrite({ mayRead: false })).rejects.toThrow(
      'needs permission to read shop prod/a',
    );
  });

  it('warns if the line removes it with null', async () => {
    expect(await overwrite({ given: { key: null } })).toEqual([
      undefined,
      expect.stringContaining('removes the secret key of shop prod/a'),
    ]);
  });
});

describe('a record that overrides a computed field', () => {
  const fields = {
    sign: { type: 'text', from: "self.name + '@' + self.cell" },
    code: { type: 'text', default: 'x', immutable: true },
  };
  const start = () => createPartition(shopWith({ near }, fields));
  const RULE = 'the expression of the computed field sign';

  it.each(['new', 'old'])('is written as %s only with --bypass', async (name) => {
    const { run, read } = start();
    const line = shop(name, 'shut', { sign: 'own' });
    expect(await run(line, { bypass: false })).toEqual([expect.stringContaining(HINT)]);
    expect(await run(line, { dryRun: true })).toEqual(['applied', bypassOf(name, RULE)]);
    expect(read('shop', name)?.data.sign).not.toBe('own');
    expect(await run(line)).toEqual(['applied', bypassOf(name, RULE)]);
    expect(read('shop', name).data).toMatchObject(line.data);
    expect(await run(line, { label: 'again', bypass: false })).toEqual(['noop']);
  });

  it('bypasses no other rule of an existing record', async () => {
    expect(await start().run(shop('old', 'open', { sign: 'own', code: 'y' }))).toEqual([
      expect.stringContaining('code is immutable'),
    ]);
  });

  it('does not overwrite a later change when its line is repeated', async () => {
    const { run, read, command } = start();
    const line = shop('old', 'shut', { sign: 'own' });
    await run(line);
    await command('prod', 'PatchShop', { data: { name: 'old', cell: 'open' } });
    expect(await run(line)).toEqual(['duplicate']);
    expect(read('shop', 'old').data.sign).toBe('old@open');
  });
});

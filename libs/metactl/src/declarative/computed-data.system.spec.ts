import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { MirrorTarget } from '../../../../test/fixtures/mirror-target.js';
import { LineSender } from '../import/line-sender.js';
import { changeWarnings } from './change-text.js';
import { PinnedValueReport } from './pinned-values.js';
import { predictChange } from './predict-change.js';
import { commandToWrite } from './record-writer.js';

// Every tool that writes the values of a file gives a record the same result.

const kind = parseKindDeclaration(
  {
    kind: 'db',
    about: 'A database',
    key: ['name'],
    cascade: true,
    fields: {
      host: { type: 'text' },
      endpoint: { type: 'text', from: "self.host + ':5432'" },
      team: { type: 'text', optional: true, from: 'self.crew' },
      crew: { type: 'text', optional: true, from: 'self.team' },
    },
  },
  [],
);
const name = 'a';
const first = { name, host: 'db1', endpoint: 'db1:5432', team: 'x', crew: 'x' };
const desiredOf = (data) => ({ kind, namespace: 'test', id: name, data });

let target, client, warnings;
const warn = (text) => warnings.push(text);
beforeEach(async () => {
  warnings = [];
  target = new MirrorTarget([kind]);
  client = await target.client;
  await client.command('PutDb', first);
});
afterEach(() => target.close());
const read = () => client.kind(kind).get(name);

const send = (_namespace, command, request) => client.command(command, request.data, request);
const sendBriefly = (namespace, command, request) =>
  send(namespace, command, { ...request, brief: true });
function importLine(line, content, command = send, dryRun = false, attempt = 'first') {
  const kinds = { find: async () => kind, ofCommand: async () => kind };
  const sender = new LineSender({ command }, kinds, { label: '', dryRun, onPinnedValue: warn });
  const numbered = { number: 1, text: JSON.stringify(content), ...line };
  return sender.send(numbered, { namespace: 'test', ...content }, [name], attempt);
}

async function apply(given) {
  const before = await read();
  changeWarnings(predictChange(desiredOf(given), before)).forEach(warn);
  const { command, data, ...options } = commandToWrite(desiredOf(given), before);
  await client.command(command, data, options);
}

async function mirror(data) {
  const entries = [{ key: '/a', revision: '1', value: JSON.stringify(data) }];
  const source = {
    async *follow() {
      yield { standing: '', isWhole: true, entries };
    },
  };
  const opened = await target.open([{ keys: '/{name}', put: 'PutDb', remove: 'DeleteDb' }], {
    onPinnedValue: warn,
  });
  await opened.run(source, new AbortController().signal);
  for (const { reason } of opened.rejected()) throw new Error(reason);
}

describe.each([
  ['apply', apply],
  ['the import of a record', (data) => importLine({}, { kind: 'db', data })],
  ['the import of a row', (data) => importLine({ isRow: true }, { command: 'PutDb', data })],
  ['an import with brief replies', (data) => importLine({}, { kind: 'db', data }, sendBriefly)],
  ['mirror', mirror],
])('%s', (_tool, write) => {
  it.each([
    [{ ...first, host: 'db2' }, {}],
    [
      { name, host: 'db2', team: 'y' },
      { endpoint: 'db2:5432', crew: 'y' },
    ],
    [
      { name, host: 'db2', crew: 'x' },
      { endpoint: 'db2:5432', team: 'x' },
    ],
    [{ name, host: 'db1' }, { endpoint: 'db1:5432' }],
  ])('writes %j with the same result each time', async (data, computed) => {
    for (let run = 0; run < 2; run += 1) {
      await write(data);
      expect((await read()).data).toEqual({ ...data, ...computed });
    }
  });

  it('warns once of a computed value that stays although its input changes', async () => {
    await write({ ...first, team: 'y', crew: 'y' });
    expect(warnings).toEqual([]);
    await write({ ...first, host: 'db2' });
    await write({ ...first, host: 'db2', team: 'z', crew: 'z' });
    await write({ ...first, host: 'db3', endpoint: 'pooler:6432' });
    await write({ name, host: 'db4' });
    expect(warnings).toEqual([
      expect.stringMatching(
        /^warning: endpoint of db \w+\/a keeps the value in the (file|source), /,
      ),
    ]);
  });

  it('rejects a pair that disagrees, and leaves the record as it is', async () => {
    await expect(write({ ...first, team: 'y' })).rejects.toThrow('disagree');
    expect((await read()).data).toEqual(first);
  });
});

describe('an import', () => {
  const line = { kind: 'db', data: { ...first, host: 'db2' } };

  it('completes a line between whose two writes it was interrupted', async () => {
    let sent = 0;
    const failing = (...args) => (sent++ === 0 ? send(...args) : Promise.reject(new Error('cut')));
    await expect(importLine({}, line, failing)).rejects.toThrow('cut');
    expect(await importLine({}, line)).toBe('applied');
    expect((await read()).data).toEqual(line.data);
    expect(warnings).toHaveLength(1);
  });

  it('warns in a dry run, but not in a probe', async () => {
    await importLine({}, line, send, true, 'probe');
    expect(warnings).toEqual([]);
    await importLine({}, line, send, true);
    expect(warnings).toHaveLength(1);
    expect((await read()).data).toEqual(first);
  });

  it('does not overwrite a later change when it is repeated', async () => {
    await importLine({}, line);
    await client.command('PatchDb', { name, host: 'db3' });
    expect(await importLine({}, line)).toBe('duplicate');
    expect((await read()).data).toMatchObject({ host: 'db3', endpoint: 'db3:5432' });
  });

  it('does not count its own retry as a duplicate', async () => {
    const retrying = async (...args) => {
      await send(...args);
      return { ...(await send(...args)), resent: true };
    };
    const patch = (host) => ({ command: 'PatchDb', data: { name, host } });
    expect(await importLine({}, patch('db1'), retrying)).toBe('noop');
    expect(await importLine({}, patch('db2'), retrying)).toBe('applied');
    expect(await importLine({}, patch('db2'))).toBe('duplicate');
  });
});

it('lists the first pinned values of each batch, and gives the total if there are more', () => {
  const report = new PinnedValueReport(warn);
  for (let line = 0; line < 1_000; line += 1) report.add('first batch');
  report.end();
  report.add('second batch');
  report.end();
  expect(warnings).toEqual([
    ...Array(20).fill('first batch'),
    expect.stringContaining('1000 computed values'),
    'second batch',
  ]);
});

it('warns of a computed value that the file keeps, and of a deletion without a reconciler', () => {
  const warningsOf = (data, stored) =>
    changeWarnings({ desired: desiredOf(data), before: { data: stored } });
  expect(warningsOf(first, first)).toEqual([]);
  expect(warningsOf({ ...first, host: 'db2' }, first)).toEqual([
    expect.stringContaining('keeps the value in the file'),
  ]);
  expect(warningsOf(first, { ...first, deletingAt: '2027-01-01T00:00:00.000Z' })).toEqual([
    expect.stringContaining('is being deleted'),
  ]);
});

// What only real nodes and metactl show of the rules that span a parent and its children. The tests share
// one node and run in order.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { isSealedText } from '@metad/kinds';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { generateFieldKey, startClusterWithKeys } from '../../fixtures/cluster/field-keys.js';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

const KINDS = `kind: zone
about: Zones
key: [zone]
reconciled: true
includes: [entry]
fields:
  suspended: { type: boolean, default: false }
  note: { type: text, optional: true }
---
kind: entry
plural: entries
about: Entries
key: [zone, name, type]
parent:
  kind: zone
  by: [zone]
  required: true
  whenChanged:
    open: { rule: "!parent.suspended" }
fields:
  value: { type: text, optional: true }
  token: { type: text, optional: true, secret: true }
unique:
  - { fields: [name], where: { type: CNAME }, alone: true }
errors:
  unique.name: { code: NAME_TAKEN }
`;

let nodes: TestCluster;

async function metactl(...args) {
  const { code, out, err } = await nodes.metactl(
    args[0] === 'kind' ? args : [...args, '-n', 'prod'],
  );
  return { isOk: code === 0, text: out + err };
}

function fileOf(name, text) {
  writeFileSync(join(nodes.folder, name), text);
  return join(nodes.folder, name);
}

const ok = (text = '') => ({ isOk: true, text: expect.stringContaining(text) });
const failed = (text) => ({ isOk: false, text: expect.stringContaining(text) });
const withKinds = (verb, text) => metactl('kind', verb, '-f', fileOf('kinds.yaml', text));
const apply = (documents, ...flags) =>
  metactl('apply', '-f', fileOf('in.json', JSON.stringify(documents)), ...flags);
const zone = (data = {}) => ({ kind: 'zone', data: { zone: 'z', ...data } });
const entry = (name, type, data = {}) => ({
  kind: 'entry',
  data: { zone: 'z', name, type, ...data },
});
const put = ({ kind, data }) => ({ command: kind === 'zone' ? 'PutZone' : 'PutEntry', data });
const transact = (...documents) =>
  nodes.client.command('Transaction', { commands: documents.map(put) });
const list = async (query, params) =>
  (await nodes.client.query(query, params, { consistency: 'linearizable' })).items;
/** Returns a moment between the earlier and the later changes, on the clock of the log. */
async function mark() {
  const { item } = await nodes.client.query(
    'GetZone',
    { zone: 'z' },
    { consistency: 'linearizable' },
  );
  await eventually('the next millisecond', () => Date.now() > Date.parse(item.updatedAt) + 1);
  return item.updatedAt;
}

beforeAll(async () => {
  nodes = await startClusterWithKeys([generateFieldKey()], {
    partitions: 2,
    database: true,
    env: SPREAD,
  });
});
afterAll(() => nodes?.close());

it.each([
  ['[entry]', '[entri]', 5, 'includes.0  there is no kind entri'],
  ['[entry]', '[tenant]', 5, 'includes.0  tenant is no child of zone'],
  [
    'parent.suspended',
    'parent.paused',
    19,
    'parent.whenChanged.open.rule  reads the unknown field parent.paused',
  ],
  ['"!parent.suspended"', '! parent.suspended', 19, 'YAML'],
  ['type: CNAME', 'type: 5', 24, 'unique.0.where.type  must be a text, not 5'],
  ['unique.name', 'unique.type', 26, 'errors.unique.type  cannot match'],
])('applies no kind if %s becomes %s', async (from, to, line, cause) => {
  const result = await withKinds('apply', KINDS.replace(from, to));
  expect([result, result]).toEqual([failed(`kinds.yaml:${line}:`), failed(cause)]);
  expect(await metactl('kind', 'show', 'zone')).toEqual(failed('no kind'));
});

it('applies a parent with its children, and shows what a change loosens', async () => {
  expect(await withKinds('apply', KINDS)).toEqual(ok('entry created'));
  const loose = KINDS.replace('includes: [entry]\n', '')
    .replace('whenChanged', 'whenSet')
    .replace(', alone: true', '');
  const { text } = await withKinds('diff', loose);
  for (const rule of [
    'zone loosens includes',
    'entry loosens parent.whenChanged.open',
    'entry loosens unique',
  ])
    expect(text).toContain(rule);
});

it('applies records whose own writes raise the generation of their parent', async () => {
  expect(await apply([entry('www', 'A'), entry('www', 'TXT'), zone({ suspended: false })])).toEqual(
    ok(),
  );
  await transact(zone({ suspended: true }));
  expect(await apply([entry('www', 'A', { value: '1' })])).toEqual(
    failed('the check open requires'),
  );
  expect(await apply([entry('www', 'A', { value: '1' }), zone({ note: 'a' })])).toEqual(ok());
  const { item } = await nodes.client.query(
    'GetZone',
    { zone: 'z' },
    { consistency: 'linearizable' },
  );
  await transact(entry('ftp', 'A'));
  expect(await apply([{ ...zone({ note: 'b' }), version: item.version }])).toEqual(ok('changed'));
});

it('gives a rejection its declared error', async () => {
  await expect(transact(zone({ note: 'b' }), entry('www', 'CNAME'))).rejects.toMatchObject({
    details: { at: 1, count: 2, declared: { code: 'NAME_TAKEN' } },
  });
});

it('undoes the edits of children, and does not count them as changes of the parent', async () => {
  const since = await mark();
  const remove = (type) => ({ command: 'DeleteEntry', data: entry('www', type).data });
  await nodes.client.command('Batch', { commands: [remove('A'), remove('TXT')] });
  await transact(entry('www', 'CNAME'));
  await nodes.settled();
  const ids = ['z/www/A', 'z/www/CNAME', 'z/www/TXT'];
  expect((await list('ChangedSince', { since })).map(({ id }) => id)).toEqual(ids);
  expect(await list('BatchesSince', { since })).toMatchObject([
    { changes: [{ id: ids[0] }, { id: ids[2] }] },
  ]);
  await nodes.client.command('PatchZone', { zone: 'z', note: 'c' });
  expect(await metactl('undo', '--since', since, '--apply', '--yes')).toEqual(
    ok('4 changed back, 0 in conflict'),
  );
  expect((await list('ListEntries', { zone: 'z', name: 'www' })).map(({ id }) => id)).toEqual([
    ids[0],
    ids[2],
  ]);
});

it('applies and undoes more than 128 records of one partition key in one transaction', async () => {
  const since = await mark();
  const many = Array.from({ length: 130 }, (_, at) => entry(`n${at}`, 'A'));
  expect(await apply([...many, { kind: 'zone', data: { zone: 'y' } }], '--atomic')).toEqual(
    failed('allows 128 steps (1000 need one partition)'),
  );
  expect(await apply(many, '--atomic')).toEqual(ok());
  const undone = await metactl('undo', '--since', since, '--apply', '--yes');
  expect(undone).toEqual(ok('130 changed back'));
  expect(undone.text).not.toContain('one at a time');
});

it('imports the children of a suspended parent only with --bypass', async () => {
  const lines = [zone({ zone: 'old', suspended: true }), entry('www', 'A', { zone: 'old' })];
  const text = lines.map((one) => JSON.stringify(one)).join('\n');
  expect(await metactl('import', fileOf('first.ndjson', text))).toEqual(
    failed('the check open requires'),
  );
  expect(await metactl('import', fileOf('second.ndjson', text), '--bypass')).toEqual(
    ok('bypasses the condition open'),
  );
});

it('seals a secret in step 1,000', async () => {
  const many = Array.from({ length: 999 }, (_, at) => entry(`n${at}`, 'A'));
  const { record } = await transact(...many, entry('last', 'TXT', { token: 'swordfish' }));
  expect(isSealedText(record.data.token)).toBe(true);
  expect(await list('ListEntries', { zone: 'z', name: 'last' })).toMatchObject([
    { data: record.data },
  ]);
});

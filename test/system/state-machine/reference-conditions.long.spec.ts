import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

// The tests share one node and run in order.

const message = 'the cell takes no new tenants';
const kindsWith = (field) => [
  {
    kind: 'cell',
    about: 'Cells',
    key: ['name'],
    fields: {
      ...(field && { [field]: { type: 'id', default: 'active' } }),
      host: { type: 'id', optional: true },
    },
    uniqueInNamespace: ['host'],
    ...(!field && { dropped: ['state'] }),
  },
  {
    kind: 'shop',
    about: 'Shops',
    key: ['name'],
    fields: { cell: { type: 'id' } },
    references: [
      {
        kind: 'cell',
        by: ['cell'],
        ...(field && { whenSet: { open: { rule: `target.${field} == 'active'`, message } } }),
      },
    ],
  },
];
const cell = (name, state, host?) => ({ kind: 'cell', data: { name, state, host } });
const shop = (name, cell) => ({ kind: 'shop', data: { name, cell } });
let nodes: TestCluster;
let files = 0;

function fileOf(extension, text) {
  const path = join(nodes.folder, `${(files += 1)}.${extension}`);
  writeFileSync(path, text);
  return path;
}

async function metactl(...args) {
  const { code, out, err } = await nodes.metactl(
    args[0] === 'kind' ? args : [...args, '-n', 'prod'],
  );
  return { isOk: code === 0, text: out + err };
}

const ok = (text = '') => ({ isOk: true, text: expect.stringContaining(text) });
const failed = (text) => ({ isOk: false, text: expect.stringContaining(text) });
const apply = (documents, ...flags) =>
  metactl('apply', '-f', fileOf('json', JSON.stringify(documents)), ...flags);
const linesOf = (...lines) => fileOf('ndjson', lines.map((one) => JSON.stringify(one)).join('\n'));
const cellOf = async (name) => (await nodes.client.query('GetShop', { name })).item.data.cell;

beforeAll(async () => {
  const env = { METAD_GATHERED_NAMESPACES: 'prod' };
  nodes = await TestCluster.start({ partitions: 2, database: true, env });
});
afterAll(() => nodes.close());

it('applies nothing if the input closes the target of a new referrer', async () => {
  const kinds = kindsWith('state');
  const refusal = {
    isOk: false,
    text: expect.stringMatching(`nothing was changed[^]*cell a: ${message}`),
  };
  expect(await apply([...kinds, shop('x', 'a'), cell('a', 'draining')])).toEqual(refusal);
  expect(await apply([...kinds, shop('x', 'a'), cell('a', 'active')])).toEqual(ok());
  expect(await apply([shop('y', 'a'), cell('a', 'draining')])).toEqual(refusal);
  expect(await apply([shop('x', 'a'), cell('a', 'draining')])).toEqual(ok());
  expect(await metactl('kind', 'show', 'shop')).toEqual(ok("target.state == 'active'"));
});

it.each([
  ['y', []],
  ['z', ['--atomic']],
])('opens a target before it places %s there: %j', async (name, flags) => {
  expect(await apply([cell('b', 'draining', 'h1'), cell('c', 'active', 'h2')])).toEqual(ok());
  // The cells exchange their hosts, and a cycle is otherwise planned last.
  expect(
    await apply([shop(name, 'b'), cell('b', 'active', 'h2'), cell('c', 'active', 'h1')], ...flags),
  ).toEqual(ok());
  expect(await cellOf(name)).toBe('b');
});

it('undoes a move out of a closed cell only with --bypass', async () => {
  const since = new Date(Date.now() + 1);
  await eventually('time has passed', () => Date.now() > since.getTime());
  await nodes.client.command('PutShop', shop('x', 'b').data);
  const undo = ['undo', '--since', since.toISOString(), '--apply', '--yes'];
  expect(await metactl(...undo, '-o', 'json')).toEqual(failed('it would break the condition open'));
  expect(await cellOf('x')).toBe('b');
  expect(await metactl(...undo, '--bypass')).toEqual(
    ok(`bypasses the condition open (cell a: ${message})`),
  );
  expect(await cellOf('x')).toBe('a');
});

it('imports records into a closed cell once, but no other rows or commands', async () => {
  const records = linesOf(cell('d', 'draining'), shop('new', 'd'), shop('y', 'a'));
  expect(await metactl('import', records, '--bypass')).toEqual(ok('2 lines bypass a rule'));
  expect([await cellOf('new'), await cellOf('y')]).toEqual(['d', 'a']);
  await nodes.client.command('PutShop', shop('y', 'b').data);
  expect(await metactl('import', records, '--bypass')).toEqual(ok());
  expect(
    await metactl('import', fileOf('csv', 'name,cell\ny,a\n'), '--command', 'PutShop'),
  ).toEqual(failed(message));
  expect(
    await metactl('import', linesOf({ command: 'PutShop', data: shop('y', 'a').data })),
  ).toEqual(failed(message));
  expect(await cellOf('y')).toBe('b');
});

it('refuses a restore that spreads the records', async () => {
  const backup = join(nodes.folder, 'backup');
  expect(await nodes.metactl(['backup', 'create', backup])).toMatchObject({ code: 0 });
  const run = new ProcessUnderTest(
    currentBuild.node,
    ['restore', backup, '--gather', 'none', '--drop-history'],
    {
      METAD_NODE: 'n1',
      METAD_MEMBERS: 'n1',
      METAD_CLUSTER: nodes.broker.cluster,
      METAD_DATA_DIR: join(nodes.folder, 'restored'),
    },
  );
  expect(await run.exited()).not.toBe(0);
  expect(run.text).toContain('has a condition on a reference: add prod to --gather');
});

it('removes a condition before the field that it reads, and reports spread records', async () => {
  expect(await apply(kindsWith(null))).toEqual(ok('shop loosens references.0.whenSet.open'));
  const spread = nodes.client.in('spread');
  await spread.command('PutCell', { name: 'a' });
  await spread.command('PutShop', shop('x', 'a').data);
  expect(await apply(kindsWith('phase'), '--dry-run')).toEqual(
    failed('needs a gathered namespace'),
  );
});

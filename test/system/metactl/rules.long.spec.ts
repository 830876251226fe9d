// An import and an undo that meet the rules of a kind, on a real node.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { generateFieldKey, startClusterWithKeys } from '../../fixtures/cluster/field-keys.js';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

const KINDS = `
kind: cell
about: A deployment that hosts tenants
key: [cell]
fields:
  region: { type: id }
  state: { type: enum, values: [active, draining] }
---
kind: placement
about: The cell that hosts a tenant
key: [tenant]
fields:
  cell: { type: id }
  region: { type: id }
  token: { type: text, secret: true, optional: true }
references:
  - kind: cell
    by: [cell]
    whenSet:
      cell-is-open: { rule: "target.state == 'active'" }
      same-region: { rule: target.region == self.region }
---
kind: host
about: A host with room for machines
key: [host]
fields:
  slots: { type: integer, min: 0 }
  free: { type: integer, remainderOf: slots }
---
kind: machine
about: A virtual machine
key: [name]
references: [{ kind: host, by: [host] }]
consumes: host.free
fields:
  host: { type: id, optional: true }
  state: { type: text }
checks:
  placed: { rule: "self.state != 'running' || has(self.host)" }
---
kind: socket
about: A port of a server
key: [server, name]
fields:
  port: { type: integer, optional: true }
unique: [[port]]
checks:
  is-open: { rule: 'has(self.port) && self.port in [1, 2, 3, 500]' }
`;

let nodes: TestCluster;
let files = 0;

function fileOf(extension, text) {
  const path = join(nodes.folder, `${(files += 1)}.${extension}`);
  writeFileSync(path, text);
  return path;
}

const metactl = (...args) => nodes.metactl([...args, '-n', 'prod']);
const send = (command, data, namespace = 'prod') =>
  nodes.client.in(namespace).command(command, data);
const read = async (query, key, namespace = 'prod') =>
  (await nodes.client.in(namespace).query(query, key)).item.data;

/** Runs `change`, and checks that the preview and the undo both revert `count` records. */
async function undo(namespace, count, change) {
  const since = new Date(Date.now() + 1);
  await eventually('time has passed', () => Date.now() > since.getTime());
  await change();
  for (const flags of [[], ['--apply', '--yes']]) {
    const args = ['undo', '-n', namespace, '--since', since.toISOString(), '-o', 'json', ...flags];
    const { code, out } = await nodes.metactl(args);
    expect({ code, ...JSON.parse(out) }).toMatchObject({ code: 0, count, conflicts: 0 });
  }
}

beforeAll(async () => {
  const env = { METAD_GATHERED_NAMESPACES: 'prod' };
  nodes = await startClusterWithKeys([generateFieldKey()], { partitions: 2, database: true, env });
  expect(await metactl('apply', '-f', fileOf('yaml', KINDS))).toMatchObject({ code: 0 });
});
afterAll(() => nodes.close());

it('rejects the row of an edited export that breaks a condition, or names those that it bypasses', async () => {
  await send('PutCell', { cell: 'open-1', region: 'eu', state: 'active' });
  await send('PutCell', { cell: 'shut-1', region: 'us', state: 'draining' });
  await send('PutPlacement', { tenant: 'acme', cell: 'open-1', region: 'eu', token: 'secret' });
  const placement = () => read('GetPlacement', { tenant: 'acme' });
  const before = await placement();
  const { out } = await metactl('export', 'placement', '--as', 'csv', '--omit-secrets');
  const importEdited = async (...flags) => {
    const path = fileOf('csv', out.replace('open-1', 'shut-1'));
    const { code, err } = await metactl('import', path, '--command', 'PutPlacement', ...flags);
    return [code, ...err.trim().split('\n')];
  };
  const bypasses = [
    ...['cell-is-open', 'same-region'].map((name) =>
      expect.stringContaining(
        `warning: line 2: the import of placement prod/acme bypasses the condition ${name} (cell shut-1: `,
      ),
    ),
    'warning: 1 line bypasses a rule',
  ];
  const rejection = expect.stringMatching(
    /^line 2: RULE_VIOLATED: cell shut-1: .*cell-is-open.*--bypass/,
  );

  expect(await importEdited('--bypass', '--dry-run')).toEqual([0, ...bypasses]);
  expect(await importEdited('--dry-run')).toEqual([4, rejection]);
  expect(await importEdited()).toEqual([4, rejection, expect.any(String)]);
  expect(await placement()).toEqual(before);
  expect(await importEdited('--bypass')).toEqual([0, ...bypasses]);
  expect(await placement()).toEqual({ ...before, cell: 'shut-1' });
});

it('returns two machines that traded full hosts', async () => {
  const move = (name, host) => send('PutMachine', { name, host, state: 'running' });
  for (const host of ['h0', 'h1', 'h2']) await send('PutHost', { host, slots: 1 });
  await move('m0', 'h0');
  await move('m1', 'h1');
  await undo('prod', 2, async () => {
    await move('m0', 'h2');
    await move('m1', 'h0');
    await move('m0', 'h1');
  });
  expect(await read('GetMachine', { name: 'm0' })).toMatchObject({ host: 'h0' });
  expect(await read('GetMachine', { name: 'm1' })).toMatchObject({ host: 'h1' });
});

it('returns two records that traded unique values in a spread namespace', async () => {
  const bind = (name, port) => send('PutSocket', { server: 's', name, port }, 'spread');
  for (const port of [1, 2, 3]) await bind(`s${port}`, port);
  await undo('spread', 2, async () => {
    await bind('s1', 500);
    await bind('s2', 1);
    await bind('s1', 2);
  });
  for (const port of [1, 2]) {
    const key = { server: 's', name: `s${port}` };
    expect(await read('GetSocket', key, 'spread')).toMatchObject({ port });
  }
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';

const KINDS = `kind: drive
about: A drive
key: [drive]
cascade: true
reconciled: true
lastError: true
finalizers: [disk]
---
kind: folder
about: A folder
key: [drive, folder]
parent: { kind: drive, by: [drive], required: true }
cascade: true
---
kind: file
about: A file
key: [drive, folder, file]
parent: { kind: folder, by: [drive, folder], required: true }
owner: true
`;

let cluster: TestCluster;
let killed: string;
const metactl = (line: string) => cluster.metactl(line.split(' '), { METAD_NAMESPACE: 'prod' });
const send = (command, data) => cluster.client.command(command, data, { timeoutMs: patienceMs });
function file(name: string, text: string): string {
  writeFileSync(join(cluster.folder, name), text);
  return join(cluster.folder, name);
}

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, database: true, env: SPREAD });
  expect(await metactl(`apply -f ${file('kinds.yaml', KINDS)}`)).toMatchObject({ code: 0 });
});
afterAll(() => cluster.close());

it('leaves lastError out of the desired state', async () => {
  const lastError = { message: 'no disk', at: '2026-01-01T00:00:00.000Z', attempts: 1 };
  await send('PutDrive', { drive: 'e' });
  const since = new Date(Date.now() + 1).toISOString();
  const path = file('drive.json', JSON.stringify({ kind: 'drive', id: 'e', data: {} }));
  await cluster.settled();
  const { record } = await send('PatchDrive', { drive: 'e', lastError });
  await cluster.settled();
  expect(await metactl(`diff -f ${path}`)).toMatchObject({ code: 0 });
  expect((await metactl(`apply -f ${path}`)).out).toContain('unchanged');
  expect(await metactl(`undo --since ${since} --apply --yes`)).toMatchObject({ code: 0 });
  expect((await cluster.client.query('ListDrives', {})).items).toMatchObject([record]);
  const exported = file('export.jsonl', (await metactl('export drives')).out);
  expect(await metactl('delete drive e --force')).toMatchObject({ code: 0 });
  expect(await metactl(`import ${exported}`)).toMatchObject({ code: 0 });
  expect((await send('PatchDrive', { drive: 'e' })).record.data).toEqual({
    drive: 'e',
    generation: expect.any(Number),
  });
});

it('continues a cascade under a new leader, and names the descendant that blocks it', async () => {
  const folder = { drive: 'd', folder: 'f' };
  const ownership = { ...folder, file: '0', owner: 'editor' };
  const { position } = await send('PutDrive', { drive: 'd' });
  const partition = Number(position.split('.').at(-2));
  await send('PutFolder', folder);
  await Promise.all(
    Array.from({ length: 300 }, (_, at) => send('PutFile', { ...folder, file: `${at}` })),
  );
  await send('ClaimFile', ownership);
  expect((await metactl('delete drive d --dry-run')).out).toContain('with all its children');
  const leader = await eventually(
    'a leader',
    async () => (await cluster.partitions('n1')).find((one) => one.partition === partition)?.leader,
  );
  await send('DeleteDrive', { drive: 'd' });
  killed = leader;
  await cluster.kill(leader);
  await eventually('the blocking file', async () => {
    const { code, err } = await metactl('delete drive d --timeout 1s');
    expect(err).toContain(
      '1 child of the kind folder (d/f); file d/f/0 cannot be deleted: editor owns',
    );
    expect(code).toBe(7);
    return true;
  });
  await send('ReleaseFile', ownership);
  const forced = await metactl('delete drive d --force --timeout 4m');
  expect(forced.out).toContain('deleted without the cleanup disk');
  await eventually(
    'an empty table',
    async () => (await cluster.client.query('ListFiles', {})).items.length === 0,
  );
});

it('refuses a rewrite that does not fit the smallest node, and warns of a quota', async () => {
  const apply = (more: object) => {
    const page = { type: 'object', fields: { text: { type: 'text', maxLength: 4_000, ...more } } };
    const fields = { pages: { type: 'list', of: page } };
    const written = { kind: 'memo', about: 'A memo', key: ['memo'], fields };
    return metactl(`kind apply -f ${file('memo.json', JSON.stringify(written))}`);
  };
  expect(await apply({ optional: true })).toMatchObject({ code: 0 });
  const pages = Array.from({ length: 14 }, () => ({}));
  for (let from = 0; from < 2_500; from += 250)
    await Promise.all(
      Array.from({ length: 250 }, (_, at) => send('PutMemo', { memo: `${from + at}`, pages })),
    );
  // The reserve leaves this node less than 192 MiB, whatever it uses.
  await cluster.launch(killed, { env: { METAD_MEMORY_MAX: '320MiB' } }).ready();
  const refused = await apply({ default: 'x'.repeat(4_000) });
  expect(refused.err).toContain(`of memory on node ${killed}`);
  expect(refused.code).not.toBe(0);

  await cluster.stop(killed);
  await cluster.launch(killed).ready();
  await cluster.admin('_any', 'quota.set', { namespace: 'prod', quota: { recordBytes: 1_024 } });
  const accepted = await apply({ default: 'x' });
  expect(accepted.err).toContain('exceed the quota recordBytes of namespace prod');
  expect(accepted.code).toBe(0);
});

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { addLineToImportInputHash } from '@metad/metactl/import/import-state.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { TestCluster, type SharedCluster } from '../../fixtures/cluster/test-cluster.js';

let cluster: SharedCluster;

/** Returns the name of one of this suite's namespaces. */
const own = (name: string) => `${cluster.namespace}-${name}`;

function write(name: string, content: string | Buffer) {
  const file = join(cluster.folder, name);
  writeFileSync(file, content);
  return file;
}

const importFile = (file: string, namespace: string, ...flags: string[]) =>
  runMetactl(cluster.broker.url, ['import', file, '-n', namespace, '-o', 'json', ...flags]);
const importTenants = (file: string, namespace: string) =>
  importFile(file, namespace, '--command', 'PlaceTenant');

async function tenant(namespace: string, tenantId: string) {
  const reply = await cluster.client
    .in(namespace)
    .find('GetTenant', { tenantId }, { consistency: 'linearizable' });
  return (reply as { item: { data: unknown } } | null)?.item.data ?? null;
}

beforeAll(async () => {
  cluster = await TestCluster.shared();
});

afterAll(() => cluster.close());

describe('metactl import', () => {
  it('reads a table as a spreadsheet saves it, and names the line of a bad row', async () => {
    const text = '\uFEFFTenants\r\n\t\r\nTenant ID\tCell\r\nsøren\teu-1\r\n\t\r\nbad\r\n\t\r\n';
    const file = write('tenants.txt', Buffer.from(text, 'utf16le'));
    const run = await importTenants(file, own('saved'));
    expect(run).toMatchObject({ code: 4, err: expect.stringMatching(/line 6: INVALID_LINE/) });
    expect(JSON.parse(run.out)).toMatchObject({ lines: 2, applied: 1, rejected: 1 });
    expect(JSON.parse(readFileSync(`${file}.rejected.ndjson`, 'utf8'))).toMatchObject({
      line: 3,
      fileLine: 6,
    });
    expect(await tenant(own('saved'), 'søren')).toMatchObject({ cell: 'eu-1' });
  });

  it('stores nothing if a late line is not valid UTF-8', async () => {
    const rows = Array.from({ length: 10_000 }, (_, at) => `t${at},eu-1\n`).join('');
    const file = write('legacy.csv', Buffer.from(`tenantId,cell\n${rows}søren,eu-1\n`, 'latin1'));
    expect(await importTenants(file, own('legacy'))).toMatchObject({
      code: 1,
      err: expect.stringMatching(/legacy.csv: .*save it as UTF-8/),
    });
    expect(await tenant(own('legacy'), 't0')).toBeNull();
  });

  it('resumes after an empty row that an earlier release counted as a line', async () => {
    const file = write('resumed.csv', 'tenantId,cell\na,eu-1\n,\nb,eu-1\n');
    const digest = ['a,eu-1', ','].reduce(addLineToImportInputHash, '');
    const counts = { applied: 1, noop: 0, duplicate: 0, rejected: 1 };
    write(
      'resumed.csv.import-state.json',
      JSON.stringify({ version: 1, lines: 2, digest, counts }),
    );
    expect(JSON.parse((await importTenants(file, own('resumed'))).out)).toMatchObject({
      applied: 2,
    });
    expect(await tenant(own('resumed'), 'a')).toBeNull();
    expect(await tenant(own('resumed'), 'b')).not.toBeNull();
  });

  it('stores nothing if an array element exceeds the limit', async () => {
    const commands = ['eu-1', 'x'.repeat(5_000_000)].map((cell) => ({
      command: 'PlaceTenant',
      data: { tenantId: 'a', cell },
    }));
    const run = await importFile(write('large.json', JSON.stringify(commands)), own('large'));
    expect(run).toMatchObject({
      code: 1,
      err: expect.stringMatching(/line 1 is longer than the limit/),
    });
    expect(await tenant(own('large'), 'a')).toBeNull();
  });

  it('refuses the flags of a table for a JSON file', async () => {
    const run = await importFile(write('set.ndjson', ''), own('set'), '--set', 'tier=gold');
    expect(run).toMatchObject({ code: 1, err: expect.stringContaining('only to tables') });
  });
});

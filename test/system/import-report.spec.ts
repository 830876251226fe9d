import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { addLineToImportInputHash } from '../../src/cli/metactl/import/import-state.js';
import { deriveCommandId } from '../../src/cli/metactl/sending/command-id.js';
import { isRetryableFailure, runMetactl } from '../fixtures/cli/metactl.js';
import { eventually, patienceMs } from '../fixtures/eventually.js';
import { RunningCluster } from '../fixtures/running-cluster.js';

const KINDS = `
kind: job
about: Work that passes through states
key: [name]
owner: true
fields:
  note: { type: text, optional: true }
  state:
    type: enum
    values: [new, running, done, legacy]
    initial: [new]
    moves: { new: [running], running: [done], done: [new] }
`;

let cluster: RunningCluster;
let client: MetadClient;
let folder: string;
let files = 0;

const metactl = (...args: string[]) => runMetactl(cluster.nats, args);

async function importFile(...args: string[]) {
  const run = await metactl('import', ...args, '-o', 'json');
  if (run.out === '') return { ...run, report: null };
  // On a busy machine the client may resend a command, which then counts as a duplicate.
  const report = JSON.parse(run.out) as Record<'applied' | 'noop' | 'duplicate', number>;
  const accepted = report.applied + report.noop + report.duplicate;
  return { ...run, report: { ...report, accepted } };
}

function write(extension: string, text: string) {
  const file = join(folder, `${(files += 1)}.${extension}`);
  writeFileSync(file, text);
  return file;
}

const ndjson = (...lines: object[]) =>
  write('ndjson', lines.map((line) => `${JSON.stringify(line)}\n`).join(''));

const place = (tenantId: string, more = {}) => ({
  command: 'PlaceTenant',
  data: { tenantId, cell: 'eu-1' },
  ...more,
});

async function get(namespace: string, query: string, key: Record<string, string>) {
  const reply = await client.in(namespace).find(query, key, { consistency: 'linearizable' });
  return (reply as { item: Record<string, unknown> } | null)?.item ?? null;
}
const tenant = (namespace: string, tenantId: string) => get(namespace, 'GetTenant', { tenantId });

const rejections = (file: string) =>
  readFileSync(`${file}.rejected.ndjson`, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { line: number; code: string })
    .sort((a, b) => a.line - b.line)
    .map(({ line, code }) => `${line} ${code}`);

function editState(file: string, changes: object) {
  const path = `${file}.import-state.json`;
  const state = JSON.parse(readFileSync(path, 'utf8')) as object;
  writeFileSync(path, JSON.stringify({ ...state, ...changes }));
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metactl-import-report-'));
  cluster = await RunningCluster.start({ nodes: 1, partitions: 1 });
  client = await MetadClient.connect({
    servers: cluster.nats,
    namespace: 'unused',
    timeoutMs: patienceMs,
  });
  const kinds = write('yaml', KINDS);
  const run = await eventually('the kind is applied', async () => {
    const each = await metactl('kind', 'apply', '-f', kinds);
    return !isRetryableFailure(each) && each;
  });
  expect(run).toMatchObject({ code: 0 });
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
  rmSync(folder, { recursive: true, force: true });
});

describe('importing a file again', () => {
  it('stores the records in a second namespace', async () => {
    const file = ndjson(place('a'), place('b'));
    await importFile(file, '-n', 'first');
    const run = await importFile(file, '-n', 'second');
    expect(run).toMatchObject({ code: 0, report: { accepted: 2, skipped: 0 } });
    expect(await tenant('first', 'b')).not.toBeNull();
    expect(await tenant('second', 'b')).not.toBeNull();
  });

  it('reports the lines as skipped if nothing has changed', async () => {
    const file = ndjson(place('a'), place('b'));
    await importFile(file, '-n', 'same');
    const run = await importFile(file, '-n', 'same');
    expect(run).toMatchObject({ code: 0, report: { lines: 2, applied: 0, skipped: 2 } });
    expect(run.err).toContain('--restart');
  });

  it('adds the fields of further columns, and does so once', async () => {
    const file = write('csv', 'id,region,plan\nacme,eu-1,gold\n');
    const few = [file, '-n', 'columns', '--command', 'PlaceTenant'];
    few.push('--column', 'tenantId=id', 'cell=region');
    await importFile(...few);
    expect(await importFile(...few, 'tier=plan')).toMatchObject({ report: { accepted: 1 } });
    expect(await tenant('columns', 'acme')).toMatchObject({ data: { tier: 'gold' } });
    expect(await importFile(...few, 'tier=plan', '--restart')).toMatchObject({
      code: 0,
      report: { applied: 0, duplicate: 1 },
    });
  });

  it('lets the last row of a record win if only an earlier row gains a field', async () => {
    const file = write('csv', 'id,region,plan\nacme,eu-1,gold\nacme,us-1,\n');
    const few = [file, '-n', 'order', '--command', 'PlaceTenant'];
    few.push('--column', 'tenantId=id', 'cell=region');
    await importFile(...few);
    await importFile(...few, 'tier=plan');
    expect(await tenant('order', 'acme')).toMatchObject({ data: { cell: 'us-1', tier: 'gold' } });
  });

  it('sends all lines to another cluster, or with another label', async () => {
    const file = ndjson(place('a'));
    await importFile(file, '-n', 'moved');
    editState(file, { incarnation: 'other' });
    expect(await importFile(file, '-n', 'moved')).toMatchObject({ report: { duplicate: 1 } });
    const labelled = await importFile(file, '-n', 'moved', '--label', 'again');
    expect(labelled).toMatchObject({ report: { accepted: 1, skipped: 0 } });
  });

  it('keeps the progress of an interrupted import that had another namespace', async () => {
    const file = ndjson(place('a'));
    await importFile(file, '-n', 'begun');
    editState(file, { finished: false });
    const state = readFileSync(`${file}.import-state.json`, 'utf8');
    const run = await importFile(file, '-n', 'mistyped');
    expect(run).toMatchObject({ code: 1, err: expect.stringMatching(/namespace.*--restart/) });
    expect(readFileSync(`${file}.import-state.json`, 'utf8')).toBe(state);
    expect(await tenant('mistyped', 'a')).toBeNull();
  });

  it('resumes an import of release 0.2 without applying a line twice', async () => {
    const lines = [place('a'), place('b'), place('c')];
    const file = ndjson(...lines);
    // That release had sent two lines, and saved its progress after the first.
    for (const [index, line] of lines.slice(0, 2).entries()) {
      const commandId = deriveCommandId(`\n${index + 1}\n${JSON.stringify(line)}`);
      await client.in('old').command('PlaceTenant', line.data, { commandId });
    }
    const digest = addLineToImportInputHash('', JSON.stringify(lines[0]));
    const counts = { applied: 1, noop: 0, duplicate: 0, rejected: 0 };
    const state = { version: 1, lines: 1, digest, counts };
    writeFileSync(`${file}.import-state.json`, JSON.stringify(state));
    await client.in('old').command('PlaceTenant', { tenantId: 'b', cell: 'later' });
    const run = await importFile(file, '-n', 'old');
    expect(run).toMatchObject({ code: 0, report: { lines: 3, accepted: 3 } });
    expect(await tenant('old', 'b')).toMatchObject({ data: { cell: 'later' } });
  });
});

describe('lines that name a namespace', () => {
  it('stay there with a warning, unless --into redirects them', async () => {
    const file = ndjson(place('a', { namespace: 'live' }), place('b', { namespace: 'live' }));
    const warned = await importFile(file, '-n', 'copy');
    expect(warned.err.match(/names the namespace live.*--into copy/g)).toHaveLength(1);
    expect(await tenant('copy', 'a')).toBeNull();
    const moved = await importFile(file, '--into', 'copy');
    expect(moved).toMatchObject({ code: 0, report: { accepted: 2 } });
    expect(await tenant('copy', 'a')).not.toBeNull();
  });

  it('are not merged from several namespaces', async () => {
    const file = ndjson(place('a', { namespace: 'x' }), place('a', { namespace: 'y' }));
    expect(await importFile(file, '--into', 'merged')).toMatchObject({ code: 4 });
    expect(rejections(file)).toEqual(['2 INVALID_LINE']);
  });
});

describe('bad lines', () => {
  it('are rejected one by one, and the import continues', async () => {
    const bad = [
      place('a', { namespace: 'two words' }),
      place('a', { namespace: '_all' }),
      place('a', { command: 'Place.Tenant' }),
      place('a', { meta: 'text' }),
      place('a', { expect: null }),
      place('a'.repeat(2_000_000)),
      { kind: 'missing', data: {} },
      { kind: 'tenant', owner: 'me', data: { tenantId: 'a', cell: 'eu-1' } },
    ].map((line) => JSON.stringify(line));
    const deep = `{"command":"PlaceTenant","data":{"a":${'['.repeat(50_000)}${']'.repeat(50_000)}}}`;
    const file = write('ndjson', [...bad, deep, JSON.stringify(place('good'))].join('\n'));
    const run = await importFile(file, '-n', 'bad');
    expect(run).toMatchObject({ code: 4, report: { accepted: 1, rejected: 9 } });
    expect(run.err).toContain('line 1: INVALID_LINE: "two words" is not a valid namespace name');
    expect(rejections(file)).toEqual([
      '1 INVALID_LINE',
      '2 INVALID_LINE',
      '3 INVALID_LINE',
      '4 INVALID_ARGUMENT',
      '5 INVALID_ARGUMENT',
      '6 TOO_LARGE',
      '7 UNKNOWN_KIND',
      '8 INVALID_ARGUMENT',
      '9 INVALID_LINE',
    ]);
    expect(await tenant('bad', 'good')).not.toBeNull();
  });

  it('stop the import with --fail-fast, which names the line', async () => {
    const file = ndjson(place('a'), { command: 'EvictTenant', data: { tenantId: 'nobody' } });
    const run = await importFile(file, '-n', 'fast', '--fail-fast');
    expect(run).toMatchObject({ code: 4, err: expect.stringContaining('stopped at line 2') });
  });
});

describe('--dry-run', () => {
  it('changes nothing and does not print "applied"', async () => {
    const file = ndjson(place('a'), { command: 'EvictTenant', data: { tenantId: 'nobody' } });
    const run = await importFile(file, '-n', 'dry', '--dry-run');
    expect(run).toMatchObject({ code: 4, report: { wouldApply: 1, rejected: 1 } });
    const fields = ['--set', 'tenantId=a', 'cell=eu-1'];
    const single = await metactl('cmd', 'PlaceTenant', '-n', 'dry', '--dry-run', ...fields);
    expect(single).toMatchObject({ code: 0, out: expect.stringContaining('would') });
    expect(run.out + run.err).not.toContain('applied');
    expect(single.out).not.toMatch(/^applied/);
    expect(await tenant('dry', 'a')).toBeNull();
    expect(existsSync(`${file}.import-state.json`)).toBe(false);
    expect(existsSync(`${file}.rejected.ndjson`)).toBe(false);
  });
});

describe('exported records', () => {
  const job = (name: string, state: string, more = {}) => ({
    kind: 'job',
    namespace: 'source',
    id: name,
    version: 7,
    updatedAt: '2026-01-01T00:00:00.000Z',
    data: { name, state },
    ...more,
  });
  const getJob = (namespace: string, name: string) => get(namespace, 'GetJob', { name });

  it('arrive with their owners and in any state', async () => {
    const file = ndjson(
      job('a', 'new', { owner: 'ann', fence: 3 }),
      job('b', 'done', { owner: 'bob', ownedUntil: '2026-01-02T00:00:00.000Z' }),
      job('c', 'legacy'),
    );
    const run = await importFile(file, '--into', 'jobs');
    expect(run).toMatchObject({ code: 0, report: { lines: 3, accepted: 3 } });
    const [a, b, c] = await Promise.all(['a', 'b', 'c'].map((name) => getJob('jobs', name)));
    expect(a).toMatchObject({ owner: 'ann', data: { state: 'new' } });
    expect(a).not.toHaveProperty('ownedUntil');
    expect(b).toMatchObject({ owner: 'bob', data: { state: 'done' } });
    expect(b).toHaveProperty('ownedUntil');
    expect(c).toMatchObject({ data: { state: 'legacy' } });
  });

  it('do not move an existing record through its states again', async () => {
    const file = ndjson(job('a', 'done'));
    await importFile(file, '--into', 'twice');
    const before = await getJob('twice', 'a');
    const run = await importFile(file, '--into', 'twice', '--label', 'again');
    expect(run).toMatchObject({ code: 0, report: { applied: 0, accepted: 1 } });
    const forbidden = ndjson(job('a', 'legacy'));
    await importFile(forbidden, '--into', 'twice');
    expect(rejections(forbidden)).toEqual(['1 RULE_VIOLATED']);
    expect(await getJob('twice', 'a')).toEqual(before);
  });

  it('include shard maps and routing tables', async () => {
    const source = client.in('network');
    const shards = [{ shardId: 's', start: '', end: '', node: 'n1' }];
    await source.command('CreateShardMap', { map: 'm', keyspace: 'range', shards });
    for (const routeId of ['r1', 'r2']) {
      const match = { host: `${routeId}.example.org` };
      const targets = [{ backend: 'b', weight: 1 }];
      await source.command('PutRoute', { table: 't', routeId, match, targets });
    }
    const read = async (namespace: string) => [
      (await get(namespace, 'GetShardMap', { map: 'm' })) ?? {},
      (await get(namespace, 'GetRoutingTable', { table: 't' })) ?? {},
    ];
    const records = await read('network');
    const run = await importFile(ndjson(...records), '--into', 'network2');
    expect(run).toMatchObject({ code: 0, report: { accepted: 2 } });
    expect(await read('network2')).toMatchObject(records.map(({ data }) => ({ data })));
  });
});

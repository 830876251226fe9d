import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Fills a namespace with seeded random kinds and values, exports it in each format, imports the
// export into another namespace, and compares the lists of both.

type Data = Record<string, unknown>;

const pieces = [...'=+-@\'",; .[]{}\\019eü😀', 'true', 'null', 'TRUE', '007', '1,5', '\ufeff'];
const anyText = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 5 });
const text = anyText.filter((one) => one !== '');
const number = fc.double({ noNaN: true, noDefaultInfinity: true }).map((one) => one + 0);
const controls = fc.constantFrom('\t', 'a\r\nb', '\u001b[31m', '\u009b');
const scalar = fc.oneof(anyText, number, fc.boolean(), controls);
const time = fc.integer({ min: 0, max: 4e12 }).map((millis) => new Date(millis).toISOString());
const STAGES = ['new', '=open', 'half, done', 'closed'];
const stage = {
  type: 'enum',
  values: STAGES,
  initial: STAGES.slice(0, 1),
  moves: Object.fromEntries(STAGES.map((from, at) => [from, STAGES.slice(at + 1, at + 2)])),
};

/** Each field type, with the values that it can hold. */
const TYPES: [Data, fc.Arbitrary<unknown>][] = [
  [{ type: 'text' }, text],
  [{ type: 'id' }, text],
  [{ type: 'integer' }, fc.maxSafeInteger()],
  [{ type: 'number' }, number],
  [{ type: 'boolean' }, fc.boolean()],
  [{ type: 'time' }, time],
  [{ type: 'enum', values: ['-', '1', 'TRUE'] }, fc.constantFrom('-', '1', 'TRUE')],
  [{ type: 'json' }, fc.oneof(scalar, fc.array(scalar), fc.dictionary(anyText, scalar))],
  [{ type: 'list' }, fc.uniqueArray(text, { maxLength: 3 })],
  [{ type: 'list', of: 'integer' }, fc.uniqueArray(fc.integer(), { maxLength: 3 })],
  [{ type: 'labels' }, fc.dictionary(text, anyText, { maxKeys: 3 })],
];

/** Generates a kind and the commands that create its records. The first kind has every type. */
function randomKind(name: string, seed: number) {
  const [shape] = fc.sample(
    fc.record({
      types: fc.shuffledSubarray(TYPES, { minLength: seed === 0 ? TYPES.length : 1 }),
      optional: fc.array(fc.boolean(), { minLength: TYPES.length }),
    }),
    { seed, numRuns: 1 },
  );
  const [owner, isNumbered, hasTtl] = [seed % 2 === 0, seed % 3 === 1, seed % 4 === 3];
  const fields: Data = { stage, ...(isNumbered && { slot: { type: 'integer' } }) };
  const values: Record<string, fc.Arbitrary<unknown>> = {};
  for (const [at, [field, value]] of shape!.types.entries()) {
    const isOptional = shape!.optional[at] && !['list', 'labels'].includes(String(field['type']));
    fields[`field${at}`] = isOptional ? { ...field, optional: true } : field;
    values[`field${at}`] = isOptional ? fc.option(value, { nil: undefined }) : value;
  }
  const records = fc.sample(fc.tuple(text, text, fc.record(values)), { seed, numRuns: 20 });
  const commands = records.flatMap(([id, holder, rest], at) => {
    const key = { name: `${id}${at}_`, ...(isNumbered && { slot: at }) };
    const data = { ...key, ...rest, ...(hasTtl && { ttlMs: 86_400_000 }) };
    const puts = STAGES.slice(0, 1 + (at % STAGES.length)).map((value) => ({
      command: `Put${name}`,
      data: { ...data, stage: value },
    }));
    const claim = { ...key, owner: holder, ...(at % 2 === 0 && { ttlMs: 86_400_000 }) };
    return owner && at % 3 === 0 ? [...puts, { command: `Claim${name}`, data: claim }] : puts;
  });
  const declaration = {
    kind: name.toLowerCase(),
    about: 'Random records',
    key: isNumbered ? ['name', 'slot'] : ['name'],
    fields,
    owner,
    ...(hasTtl && { ttl: 'required' }),
  };
  return { declaration, commands };
}

const NAMES = ['Alpha', 'Beta', 'Gamma', 'Delta'];
const random = NAMES.map((name, seed) => randomKind(name, seed));
const targets = [{ backend: '=b', weight: 1 }];
const builtIn = Object.entries({
  PlaceTenant: [{ tenantId: 't', cell: '-', labels: { 'a,b': 'c=d' } }],
  AssignResource: [{ tenantId: 't', resourceId: 'r', node: '@n' }],
  ClaimOwnership: [{ tenantId: 't', resourceId: 'r', owner: '+me' }],
  RegisterInstance: [{ service: 's', instanceId: '1', address: 'h', port: 1, ttlMs: 86_400_000 }],
  CreateShardMap: [
    {
      map: 'by-name',
      keyspace: 'range',
      shards: [
        { shardId: 'z', start: '', end: '10', node: 'n1', replicas: ['n2'] },
        { shardId: 'a', start: '10', end: '', node: 'n2' },
      ],
    },
    {
      map: 'by-hash',
      keyspace: 'hash',
      shards: [{ shardId: 'a', start: 0, end: 2 ** 32, node: 'n1' }],
    },
  ],
  PutRoute: [
    { table: 'edge', routeId: 'all', match: {}, targets, priority: -3 },
    { table: 'edge', routeId: 'api', match: { pathPrefix: '/api', headers: { a: 'b' } }, targets },
  ],
}).flatMap(([command, all]) => all.map((data) => ({ command, data })));

/** Each kind, with the command that imports its CSV rows. */
const KINDS = Object.entries({
  tenant: 'PlaceTenant',
  resource: 'AssignResource',
  instance: 'RegisterInstance',
  'shard-map': 'CreateShardMap',
  'routing-table': 'PutRoute',
  ...Object.fromEntries(NAMES.map((name) => [name.toLowerCase(), `Put${name}`])),
});

let cluster: TestCluster;
let folder: string;
let original: Data[][];

const run = (...args: string[]) => cluster.metactl(args);

async function metactl(...args: string[]): Promise<string> {
  const { code, out, err } = await run(...args);
  expect({ code, out, err }).toMatchObject({ code: 0 });
  return out;
}

const fresh = ['--consistency', 'linearizable'];
const exportSource = (...args: string[]) => metactl('export', ...args, '-n', 'source', ...fresh);
const toLines = (values: readonly object[]) => values.map((one) => JSON.stringify(one)).join('\n');

/** Lists every kind without the properties that an import does not restore. */
async function contentOf(namespace: string): Promise<Data[][]> {
  const lists = [];
  for (const [kind] of KINDS) {
    const out = await metactl('list', kind, '-n', namespace, '--all', '-o', 'json', ...fresh);
    lists.push(
      (JSON.parse(out) as Data[]).map((item) =>
        'data' in item
          ? { data: item['data'], owner: item['owner'], hasOwnerTtl: 'ownedUntil' in item }
          : { ...item, namespace: undefined },
      ),
    );
  }
  return lists;
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'export-round-trip-'));
  cluster = await TestCluster.start({ partitions: 1, database: true });
  const kinds = join(folder, 'kinds.yaml');
  writeFileSync(
    kinds,
    random.map(({ declaration }) => JSON.stringify(declaration)).join('\n---\n'),
  );
  await metactl('kind', 'apply', '-f', kinds);
  const source = join(folder, 'source.ndjson');
  writeFileSync(source, toLines([...builtIn, ...random.flatMap(({ commands }) => commands)]));
  await metactl('import', source, '-n', 'source');
  original = await contentOf('source');
  expect(original.map((list) => list.length)).toEqual([1, 1, 1, 3, 2, 20, 20, 20, 20]);
});

afterAll(async () => {
  await cluster?.close();
  rmSync(folder, { recursive: true, force: true });
});

describe('an export and its import', () => {
  it.each(['records', 'commands'])('carry every kind as %s', async (format) => {
    const file = join(folder, `${format}.ndjson`);
    await exportSource('--as', format, '--file', file);
    expect(readFileSync(file, 'utf8')).not.toMatch(/[^\P{Cc}\n]/u);
    await metactl('import', file, '--into', format);
    expect(await contentOf(format)).toEqual(original);
  });

  it('carry every kind as CSV', async () => {
    for (const [kind, command] of KINDS) {
      const file = join(folder, `${kind}.csv`);
      await exportSource(kind, '--as', 'csv', '--file', file);
      await metactl('import', file, '-n', 'csv', '--command', command);
    }
    expect(await contentOf('csv')).toEqual(original);
  });
});

describe('an export', () => {
  it('writes the whole shard map if a filter matches one of its shards', async () => {
    const out = await metactl('export', 'shard-maps', '-n', '_all', '--where', 'node=n2', ...fresh);
    const records = out
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as Data);
    expect(records.find(({ namespace }) => namespace === 'source')).toMatchObject({
      kind: 'shard-map',
      data: { map: 'by-name', shards: [{ shardId: 'z' }, { shardId: 'a' }] },
    });
  });

  it('of shards still writes one line per shard', async () => {
    const out = await exportSource('shards', '--where', 'node=n2');
    expect(JSON.parse(out)).toMatchObject({ map: 'by-name', shardId: 'a', start: '10' });
  });

  it('leaves its file unchanged if the query is rejected', async () => {
    const file = join(folder, 'kept.ndjson');
    writeFileSync(file, 'yesterday');
    const args = ['tenants', '-n', 'source', '--where', 'colour=red', '--file', file];
    expect(await run('export', ...args)).toMatchObject({ code: 4 });
    expect(readFileSync(file, 'utf8')).toBe('yesterday');
  });
});

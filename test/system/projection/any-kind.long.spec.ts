import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { queryNames, toPascalCase, valueAtPath, viewNameForKind } from '@metad/kinds';
import { tableDefinitionForKind } from '@metad/kinds/queries';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { eventually } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { testSeed } from '../../fixtures/share.js';
import type { Reply } from '../../fixtures/cluster/replies.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import {
  isCollection,
  KIND_NAMES,
  RandomKinds,
  type Data,
  type Declaration,
} from '../../fixtures/random-kinds.js';

// Checks on real nodes and PostgreSQL that every accepted declaration and record is projected, and
// that look-ups, lists, history and `_as_of` functions agree with a model while the kind changes.
// METAD_SEED selects other random cases, and METAD_KIND_RUNS sets their number (at most 12).

const runs = Number(process.env['METAD_KIND_RUNS'] ?? 3);
const namespace = 'n'.repeat(64);
const future = '2999-01-01T00:00:00Z';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({
    database: await OwnPostgres.start(),
    env: FREQUENT_SNAPSHOTS,
  });
});
afterAll(() => cluster.close());

async function request(subject: string, body: object): Promise<Reply> {
  const reply = await cluster.request(subject, body);
  expect({ subject, error: reply.error }).toEqual({ subject });
  return reply;
}

async function query(name: string, params: object): Promise<Data[]> {
  const body = { params, consistency: 'linearizable' };
  const { item, items } = await request(`query.${namespace}.${name}`, body);
  return (items ?? [item]) as Data[];
}

const sql = (text: string) => cluster.rows('n1', text);

/** A kind in the cluster, together with a model of its records. */
class ModelledKind {
  readonly records = new Map<string, Data>();
  /** Times at which the kind had an earlier declaration. */
  private readonly moments: string[] = [];

  private constructor(public declaration: Declaration) {}

  static async create(declaration: Declaration): Promise<ModelledKind> {
    const kind = new ModelledKind(declaration);
    await kind.apply(declaration);
    return kind;
  }

  get view(): string {
    return viewNameForKind(this.declaration);
  }

  async apply(written: Declaration): Promise<void> {
    await request('admin._any.kind.apply', { written });
    const generation = await eventually('the change has finished', async () => {
      const shown = await request('admin.n1.kind.show', { kind: written.kind });
      return shown['state'] === 'ready' && shown['generation'];
    });
    for (const node of cluster.nodes) {
      await eventually(`${node} shows the change`, async () => {
        const known = await request(`admin.${node}.kind.known`, { generation });
        if (known['isShown'] === true) return true;
        const { items } = await request(`admin.${node}.projection.list`, {});
        const status = (items as Data[]).find(({ name }) => name === this.view);
        throw new Error(`${JSON.stringify({ generation, known, status })}\n${cluster.logs(4_000)}`);
      });
    }
    this.declaration = written;
  }

  command(verb: string, data: Data): Promise<Reply> {
    const name = `${verb}${toPascalCase(this.declaration.kind)}`;
    return request(`cmd.${namespace}.${name}`, { commandId: randomUUID(), data });
  }

  async put(data: Data): Promise<void> {
    const { record } = await this.command('Put', data);
    const { id, updatedAt } = record as { id: string; updatedAt: string };
    this.records.set(id, data);
    this.moments.push(updatedAt);
  }

  /** Clears a field in all records and removes it from the declaration. */
  async removeField(name: string): Promise<void> {
    for (const data of this.records.values()) await this.put(without(data, name));
    const fields = without(this.declaration.fields, name);
    await this.apply({ ...this.declaration, fields, indexes: [] });
  }

  async expectAgreement(): Promise<void> {
    const { kind, fields, indexes = [] } = this.declaration;
    const collections = Object.entries(fields).filter(
      ([, field]) => isCollection(field) && !('optional' in field),
    );
    const empty = collections.map(([name, { type }]) => [name, type === 'list' ? [] : {}] as const);
    const listed = await query('Browse', { kind });
    expect(listed).toHaveLength(this.records.size);
    for (const [id, stored] of this.records) {
      const data = { ...Object.fromEntries(empty), ...stored };
      const [found] = await query(queryNames({ kind }).get, this.keyOf(data));
      expect(found?.['data']).toEqual(data);
      expect(listed).toContainEqual(found);
      expect((await query('GetHistory', { kind, id })).at(-1)?.['record']).toEqual(found);
      expect(await query('GetAsOf', { kind, id, at: future })).toEqual([found]);
      const filtered = indexes.filter((index) => typeof index !== 'string').flat();
      const where = Object.fromEntries(filtered.map((path) => [path, valueAtPath(stored, path)]));
      expect(await query('Browse', { kind, where })).toContainEqual(found);
    }
    await query('Facets', { kind });
    const rowsOf = (from: string) => sql(`SELECT to_jsonb(r.*)::text FROM ${from} r ORDER BY 1`);
    const asOf = (at: string) => rowsOf(`"${this.view}_as_of"('${at}')`);
    expect(await asOf(future)).toEqual(await rowsOf(`"${this.view}"`));
    for (const at of this.moments.slice(0, 3)) expect(await asOf(at)).not.toEqual([]);
  }

  /** Rebuilds the table from the whole log, which includes the records of earlier declarations. */
  async expectRebuild(): Promise<void> {
    for (const verb of ['rebuild', 'verify']) {
      const jobId = await eventually(`the start of the ${verb}`, async () => {
        return (await request(`admin.n1.projection.${verb}`, { name: this.view }))['jobId'];
      });
      const job = await eventually(`the end of the ${verb}`, async () => {
        const shown = await request('admin.n1.job.show', { jobId });
        return shown['state'] !== 'running' && shown;
      });
      expect([job['state'], job['reason']]).toEqual(['done', undefined]);
    }
    await this.expectAgreement();
  }

  keyOf(data: Data): Data {
    return Object.fromEntries(this.declaration.key.map((name) => [name, data[name]]));
  }
}

const without = <T>(object: Readonly<Record<string, T>>, name: string): Record<string, T> =>
  Object.fromEntries(Object.entries(object).filter(([other]) => other !== name));

describe('a kind that PostgreSQL could not store literally', () => {
  const generator = new RandomKinds(seededRandom(0));
  const text = { type: 'text' };

  it('has indexes that hold the longest values', async () => {
    const link = await ModelledKind.create({
      kind: 'link',
      about: 'Links',
      key: ['name'],
      fields: { source: text, target: text, title: text },
      indexes: [
        ['source', 'target', 'title'],
        ['target', 'source'],
      ],
    });
    const [source, target, title] = [1, 2, 3].map(() => generator.noise(1_024));
    await link.put({ name: generator.noise(512), source, target, title });
    await link.expectAgreement();
    const plan = await cluster.plan('n1', `SELECT source FROM link WHERE title = 'x'`);
    expect(JSON.stringify(plan)).toContain('Index Cond: (title =');
  });

  it('has a table despite reserved names and a NUL in its description', async () => {
    const kind = await ModelledKind.create({
      kind: 'schema-node',
      about: 'a\0b',
      key: ['ctid'],
      fields: { xmin: { type: 'integer', about: '\0' } },
      indexes: ['xmin'],
    });
    await kind.put({ ctid: 'a', xmin: 7 });
    await kind.expectAgreement();
    expect(await sql('SELECT ctid_, xmin_ FROM schema_node_')).toEqual([
      { ctid_: 'a', xmin_: '7' },
    ]);
  });

  it('cannot have the name of any relation that metad creates for itself', async () => {
    const rows = await sql(`SELECT replace(relname, '_', '-') AS kind FROM pg_class c
      WHERE relnamespace = 'metad'::regnamespace AND relname ~ '^[a-z0-9_]{0,39}[a-z0-9]$'`);
    const { items } = await request('admin.n1.kind.list', {});
    const existing = (items as Data[]).map(({ kind }) => kind);
    expect(rows.length).toBeGreaterThan(20);
    for (const { kind } of rows as { kind: string }[]) {
      if (existing.includes(kind) || viewNameForKind({ kind }).endsWith('_')) continue;
      // Releases allow this name, so the view of such a kind replaces metad's `history_horizon`.
      if (kind === 'history-horizon') continue;
      const written = { kind, about: 'Anything', key: ['name'] };
      const { error } = await cluster.request('admin.n1.kind.apply', { written, dryRun: true });
      expect({ kind, code: error?.code }).toEqual({ kind, code: 'INVALID_ARGUMENT' });
    }
  });
});

describe('a kind that changes', () => {
  it('can gain lists and labels, and lose them if they are empty', async () => {
    const plain = { kind: 'point', about: 'Points', key: ['name'], fields: {}, owner: true };
    const kind = await ModelledKind.create(plain);
    await kind.put({ name: 'old' });
    await kind.apply({ ...plain, fields: { tags: { type: 'list' }, labels: { type: 'labels' } } });
    await kind.expectAgreement();
    await kind.put({ name: 'new', tags: ['a'] });
    const { error } = await cluster.request('admin._any.kind.apply', { written: plain });
    expect(error?.details).toMatchObject({ rule: 'records-fit', records: [{ id: 'new' }] });
    await kind.put({ name: 'new' });
    await kind.apply(plain);
    await kind.command('Claim', { name: 'new', owner: 'me' });
    await kind.expectAgreement();
  });

  it('can be rebuilt after its fields have returned with other types', async () => {
    const declared = (types: Readonly<Record<string, string>>): Declaration => ({
      kind: 'retyped',
      about: 'Fields that change their type',
      key: ['name'],
      fields: Object.fromEntries(
        Object.entries(types).map(([name, type]) => [
          name,
          type === 'list' ? { type } : { type, optional: true },
        ]),
      ),
    });
    const long = new RandomKinds(seededRandom(0)).noise(3_000);
    const kind = await ModelledKind.create(
      declared({ a: 'number', b: 'text', c: 'json', d: 'json' }),
    );
    await kind.put({ name: 'x', a: 1e300, b: '2026-02-30T00:00:00.000Z', c: long, d: [long] });
    await kind.put({ name: 'y', a: 0.5 });
    await kind.expectRebuild();
    for (const name of ['x', 'y']) await kind.put({ name });
    await kind.apply(declared({}));
    const retyped = declared({ a: 'integer', b: 'time', c: 'text', d: 'list' });
    await kind.apply({ ...retyped, indexes: ['c', 'd'] });
    await kind.expectRebuild();
  });
});

describe('a kind with nested fields', () => {
  const generator = new RandomKinds(seededRandom(0));
  const long = { type: 'text', minLength: 0, maxLength: 20_000 };
  const object = (fields: object, rest = {}) => ({ type: 'object', fields, ...rest });
  const declared = (fields: object, indexes: unknown[] = []) =>
    ({ kind: 'cert', about: 'Certificates', key: ['name'], fields, indexes }) as Declaration;

  it('stores every type, and shows later defaults and indexes on old records', async () => {
    const issuer = { name: long, port: { type: 'integer' }, since: { type: 'time' } };
    const rule = { host: { type: 'text' } };
    const fields = {
      issuer: object(issuer, { optional: true }),
      rules: { type: 'list', of: object(rule) },
      pools: { type: 'map', of: object(rule), optional: true },
      notes: { type: 'list', of: long, optional: true },
      ratios: { type: 'list', of: { type: 'number' } },
      pem: { type: 'text', optional: true },
      not_after: { type: 'time', optional: true },
      extra: { type: 'json', optional: true },
    };
    const kind = await ModelledKind.create(declared(fields));
    const since = '0001-01-01T00:00:00.000Z';
    const full = {
      name: 'full',
      issuer: { name: generator.noise(20_000), port: 443, since },
      rules: [{ host: 'b' }, { host: 'a' }],
      pools: { 'a.b': { host: 'c' } },
      notes: ['', 'NULL', '{"a",\n\t\\}', generator.noise(9_000), ''],
      ratios: [0.1, 1e21, 0.1],
      not_after: '1969-12-31T23:59:59.999Z',
      extra: { a: null, b: [null] },
    };
    const empty = { name: 'empty', issuer: { name: '', port: 0, since }, rules: [], ratios: [] };
    const bare = { name: 'bare', rules: [], ratios: [] };
    for (const data of [full, empty, bare]) await kind.put(data);
    await kind.expectAgreement();

    const quoted = `it's $as_of$ \\ "`;
    const withTls = object({
      ...rule,
      tls: object({ mode: { type: 'text', default: quoted } }, { default: {} }),
    });
    const changed = {
      ...fields,
      issuer: object({ ...issuer, group: { type: 'text', default: quoted } }, { optional: true }),
      rules: { type: 'list', of: withTls },
      pools: { type: 'map', of: withTls, optional: true },
      pem: { ...long, optional: true },
      not_after: { type: 'time', default: since },
      bits: { type: 'integer', default: 2_048 },
      isCa: { type: 'boolean', default: false },
      usages: { type: 'list', default: [quoted] },
    };
    const indexes = [
      'issuer.name',
      'issuer.group',
      'issuer.since',
      'notes',
      ['issuer.port', 'issuer.name'],
    ];
    await kind.apply(declared(changed, indexes));
    const added = { not_after: since, bits: 2_048, isCa: false, usages: [quoted] };
    const tls = { mode: quoted };
    kind.records.set('bare', { ...added, ...bare });
    kind.records.set('empty', { ...added, ...empty, issuer: { ...empty.issuer, group: quoted } });
    kind.records.set('full', {
      ...added,
      ...full,
      issuer: { ...full.issuer, group: quoted },
      rules: full.rules.map((one) => ({ ...one, tls })),
      pools: { 'a.b': { host: 'c', tls } },
    });
    await kind.put({ ...added, ...bare, name: 'long', pem: `${generator.noise(9_000)}\n` });
    await kind.expectRebuild();
    expect(await sql('SELECT name, issuer_port, issuer_group FROM cert ORDER BY name')).toEqual([
      { name: 'bare', issuer_port: null, issuer_group: null },
      { name: 'empty', issuer_port: '0', issuer_group: quoted },
      { name: 'full', issuer_port: '443', issuer_group: quoted },
      { name: 'long', issuer_port: null, issuer_group: null },
    ]);
    // Until a rebuild has added the columns of nested fields, the view computes them.
    const { columns } = tableDefinitionForKind(parseKindDeclaration(kind.declaration, []));
    const differences = columns.flatMap(({ name, derivedFrom }) =>
      derivedFrom ? [`${name} IS DISTINCT FROM (${derivedFrom.sql})`] : [],
    );
    expect(differences).toHaveLength(4);
    expect(await sql(`SELECT name FROM cert WHERE ${differences.join(' OR ')}`)).toEqual([]);
    const plan = await cluster.plan('n1', `SELECT issuer_port FROM cert WHERE issuer_name = 'x'`);
    expect(JSON.stringify(plan)).toContain('Index Cond: (issuer_name =');
  });
});

describe(`a random kind (METAD_SEED=${testSeed})`, () => {
  const names = new RandomKinds(seededRandom(testSeed)).some(KIND_NAMES, runs);

  it.each(names)('named %s is projected through random changes', async (name) => {
    const generator = new RandomKinds(seededRandom(testSeed * 100 + names.indexOf(name)));
    const kind = await ModelledKind.create(generator.declaration(name));
    const putRecord = (): Promise<void> => {
      const fields = Object.entries(kind.declaration.fields);
      const given = fields.filter(() => generator.random.below(6) > 0);
      const values = given.map(([field, declared]) => [field, generator.value(declared)] as const);
      return kind.put({ ...generator.key(kind.declaration), ...Object.fromEntries(values) });
    };
    await putRecord();
    await putRecord();
    await kind.expectAgreement();
    for (const field of generator.some(Object.keys(kind.declaration.fields), 2)) {
      await kind.removeField(field);
      await kind.expectAgreement();
      const fields = { ...kind.declaration.fields, [field]: generator.field() };
      await kind.apply(generator.withIndexes({ ...kind.declaration, fields }));
      await kind.expectAgreement();
      await putRecord();
    }
    await kind.expectRebuild();
  });
});

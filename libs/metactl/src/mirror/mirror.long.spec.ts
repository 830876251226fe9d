import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { routingTableKindDeclaration } from '@metad/kinds';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { MirrorTarget } from '../../../../test/fixtures/mirror-target.js';
import { KeyMap, keyMappingsSchema } from './key-mapping.js';
import { decodeEntry, type KeyValueStoreSource, type SourceKeyValueEntry } from './key-source.js';
import type { MirrorOptions } from './mirror.js';
import { RecordStore } from './record-store.js';

const APP = parseKindDeclaration(
  {
    kind: 'app',
    about: 'An application',
    key: ['name'],
    fields: {
      rule: { type: 'text', optional: true },
      weight: { type: 'number', optional: true },
      ports: { type: 'list', of: 'integer' },
      labels: { type: 'labels' },
      config: { type: 'json', optional: true },
      tls: {
        type: 'object',
        optional: true,
        fields: {
          until: { type: 'time' },
          issuer: {
            type: 'object',
            fields: { port: { type: 'integer' }, group: { type: 'text', default: 'own' } },
          },
          limits: { type: 'map', of: { type: 'integer' }, optional: true },
        },
      },
    },
  },
  [],
);
const app = (keys: string, rest: object = {}) => ({
  keys,
  put: 'PutApp',
  remove: 'DeleteApp',
  ...rest,
});
const tenant = (rest: object = {}) => ({
  keys: '/t/{tenantId}',
  put: 'PlaceTenant',
  remove: 'EvictTenant',
  ...rest,
});
const TENANTS = [
  tenant({ fields: { cell: '.' } }),
  {
    keys: '/t/{tenantId}/r/{resourceId}',
    put: 'AssignResource',
    remove: 'ReleaseResource',
    fields: { node: 'at.host' },
    set: { type: 'db' },
  },
];

/** A source store in which each change gets the next revision. */
class Store implements KeyValueStoreSource {
  readonly name = 'a test store';
  readonly keys = new Map<string, SourceKeyValueEntry>();
  revision = 0;
  private changes: SourceKeyValueEntry[] = [];

  put(key: string | Buffer, value: string | Buffer | null): void {
    const bytes = value === null ? null : Buffer.from(value);
    const entry = decodeEntry(Buffer.from(key), String((this.revision += 1)), bytes);
    if (value === null) this.keys.delete(entry.key);
    else this.keys.set(entry.key, entry);
    this.changes.push(entry);
  }

  /** Yields all keys, and then the changes that are made while a batch is processed. */
  async *follow() {
    this.changes = [];
    yield { standing: '', isWhole: true, entries: [...this.keys.values()] };
    while (this.changes.length > 0) {
      yield { standing: '', isWhole: false, entries: this.changes.splice(0) };
    }
  }
}

const { signal } = new AbortController();
let store: Store;
let target: MirrorTarget;
beforeEach(() => {
  store = new Store();
  target = new MirrorTarget([APP]);
});
afterEach(async () => {
  jest.restoreAllMocks();
  await target.close();
});

async function run(rules: readonly object[], options: Partial<MirrorOptions> = {}) {
  const mirror = await target.open(rules, options);
  await mirror.run(store, signal);
  return mirror;
}
/** Runs one mirror, and calls the next function after each batch. */
const follow = (rules: readonly object[], steps: (() => unknown)[], options = {}) =>
  run(rules, { ...options, onBatch: async () => void (await steps.shift()?.()) });
const verify = async (rules: readonly object[]) =>
  (await (await target.open(rules)).verify(store, signal)).differences;
const apps = () => target.records('ListApps');
const tenants = () => target.records('ListTenants');
const command = async (name: string, data: object) =>
  (await target.client).command(name, { ...data });
const EMPTY = { ports: [], labels: {} };

describe('a mirror', () => {
  it('writes parents before their children, and removes them afterwards', async () => {
    const writes = jest.spyOn(RecordStore.prototype, 'write');
    const removals = jest.spyOn(RecordStore.prototype, 'remove');
    store.put('/t/acme/r/db-1', '{"at":{"host":"n1"}}');
    store.put('/t/acme', 'eu-1');
    await run(TENANTS);
    await run(TENANTS);
    store.put('/t/acme', null);
    store.put('/t/acme/r/db-1', null);
    await run(TENANTS, { allowMassDelete: true });
    expect(writes.mock.calls.map(([{ put }]) => put)).toEqual(['PlaceTenant', 'AssignResource']);
    expect(removals.mock.calls.map(([{ remove }]) => remove)).toEqual([
      'ReleaseResource',
      'EvictTenant',
    ]);
  });

  it('reports unmapped and rejected keys, and continues', async () => {
    store.put('/t/acme/r/db-1', 'no JSON');
    store.put('/t/acme/what', '');
    store.put('/t/acme', 'eu-1');
    const mirror = await run(TENANTS);
    expect(mirror.counts).toEqual({ keys: 1, refused: 1, leftOut: 1, held: 0 });
    expect(mirror.rejected()).toMatchObject([{ key: '/t/acme/r/db-1' }]);
    store.put('/t/acme/r/db-1', '{"at":{"host":"n2"}}');
    expect((await run(TENANTS)).counts).toMatchObject({ keys: 2, refused: 0 });
  });

  it('finds the paths that no value has', async () => {
    store.put('/t/a', '{"cell":"eu"}');
    store.put('/t/b', '{"cell":"eu","node":"n1"}');
    const { image } = await run([tenant({ fields: { cell: 'cell', node: 'node', tier: 'teir' } })]);
    expect(image.unusedPaths()).toEqual(['teir in /t/{tenantId}']);
  });

  it('retries a removal that was rejected at first', async () => {
    store.put('/t/acme', 'eu-1');
    await command('AssignResource', { tenantId: 'acme', resourceId: 'own', node: 'n1' });
    const mirror = await follow(TENANTS, [
      () => store.put('/t/acme', null),
      async () => {
        expect(Object.keys(await tenants())).toEqual(['acme']);
        await command('ReleaseResource', { tenantId: 'acme', resourceId: 'own' });
        store.put('/t/other', 'eu-1');
      },
    ]);
    expect(Object.keys(await tenants())).toEqual(['other']);
    expect(mirror.counts).toMatchObject({ keys: 1, refused: 0 });
  });

  it('removes the fields and members that the source removed', async () => {
    store.put('/t/acme', '{"cell":"eu","tier":"gold","labels":{"a":"1","b":"2"}}');
    await run([tenant()]);
    store.put('/t/acme', '{"cell":"eu","labels":{"b":"2"}}');
    await run([tenant()]);
    expect(await tenants()).toEqual({ acme: { tenantId: 'acme', cell: 'eu', labels: { b: '2' } } });
  });

  it('applies a corrected map, and keeps the fields that it never set', async () => {
    store.put('/t/acme', '{"a":"eu","b":"us"}');
    await run([tenant({ fields: { cell: 'a', tier: 'b' } })]);
    await command('PlaceTenant', { tenantId: 'acme', cell: 'eu', node: 'by-hand' });
    await run([tenant({ fields: { cell: 'b' } })]);
    expect(await tenants()).toEqual({
      acme: { tenantId: 'acme', cell: 'us', node: 'by-hand', labels: {} },
    });
  });

  it('moves a record whose id a corrected map changes, and keeps those of a removed rule', async () => {
    store.put('/a/x/y', '');
    await run([app('/a/{name}/{rule}', { fields: {} })]);
    await run([app('/a/{rule}/{name}', { fields: {} })]);
    expect(await apps()).toEqual({ y: { ...EMPTY, name: 'y', rule: 'x' } });
    await run(TENANTS);
    expect(Object.keys(await apps())).toEqual(['y']);
  });

  it('copies a value that a restored store holds under a reused revision', async () => {
    store.put('/t/acme', 'eu');
    await run(TENANTS);
    store.revision = 0;
    store.put('/t/acme', 'us');
    await run(TENANTS);
    expect(await tenants()).toMatchObject({ acme: { cell: 'us' } });
  });

  it('repairs changes made in metad at the next full comparison', async () => {
    let time = 0;
    store.put('/t/acme', 'eu');
    const tamper = async () => {
      await command('EvictTenant', { tenantId: 'acme' });
      time = 300_000;
      store.put('/t/other', 'eu');
    };
    await follow(TENANTS, [tamper], { now: () => time });
    expect(Object.keys(await tenants())).toEqual(['acme', 'other']);
  });

  it('compares by dry run if it cannot read the kind, or the record is part of another', async () => {
    const route = {
      keys: '/r/{routeId}',
      put: 'PutRoute',
      remove: 'RemoveRoute',
      set: { table: 'web' },
    };
    store.put('/r/one', '{"match":{},"targets":[{"backend":"b","weight":1}]}');
    store.put('/a/x', '{"rule":"r"}');
    const rules = [route, app('/a/{name}')];
    const open = () => target.open(rules, {}, [routingTableKindDeclaration]);
    expect((await (await open()).verify(store, signal)).differences).toHaveLength(2);
    await (await open()).run(store, signal);
    expect((await (await open()).verify(store, signal)).differences).toEqual([]);
    store.put('/r/one', null);
    expect((await (await open()).verify(store, signal)).differences).toMatchObject([
      { type: 'extra' },
    ]);
    await (await open()).run(store, signal);
    expect(await (await target.client).find('GetRoutingTable', { table: 'web' })).toBeNull();
  });

  it('sends a command that cannot be compared only once, and does not verify it', async () => {
    const rules = [{ keys: '/m/{map}', put: 'CreateShardMap', remove: 'DropShardMap' }];
    const shards = [{ shardId: 's', start: '', end: '', node: 'n1' }];
    store.put('/m/one', JSON.stringify({ keyspace: 'range', shards }));
    const writes = jest.spyOn(RecordStore.prototype, 'write');
    expect((await run(rules)).rejected()).toEqual([]);
    await run(rules);
    expect(writes).toHaveBeenCalledTimes(1);
    expect(await verify(rules)).toMatchObject([{ type: 'unchecked' }]);
  });

  it('equals the source after any changes and restarts', async () => {
    const rules = [
      app('/a/{name}/l/{label}', { fields: { 'labels.{label}': '.' } }),
      app('/a/{name}/{field}', { fields: { '{field}': '.' } }),
    ];
    const step = fc.record({
      name: fc.constantFrom('a', 'b'),
      part: fc.constantFrom('rule', 'l/x', 'l/y'),
      value: fc.option(fc.constantFrom('1', '2'), { freq: 2 }),
    });
    const runs = fc.array(fc.array(step, { maxLength: 6 }), { maxLength: 4 });
    const property = fc.asyncProperty(runs, async (all) => {
      for (const steps of all) {
        const [offline, ...online] = steps.map(({ name, part, value }) => () => {
          store.put(`/a/${name}/${part}`, value);
        });
        offline?.();
        await follow(rules, online, { allowMassDelete: true });
        const wanted: Record<string, { labels: object }> = {};
        for (const { key, value } of store.keys.values()) {
          const [, , name = '', field, label] = key.split('/');
          const record = (wanted[name] ??= {
            ...EMPTY,
            labels: {},
            ...Object.fromEntries([['name', name]]),
          });
          if (field === 'rule') Object.assign(record, { rule: value });
          else Object.assign(record.labels, { [String(label)]: value });
        }
        expect(await apps()).toEqual(wanted);
        expect(await verify(rules)).toEqual([]);
      }
    });
    await fc.assert(property, { seed: 40, numRuns: 40 });
  });
});

describe('layouts of keys', () => {
  it('joins one key per field, per list entry and per member at any depth', async () => {
    const rules = [
      app('/a/{name}/ports/{index}', { fields: { 'ports.{index}': '.' } }),
      app('/a/{name}/{field}', { fields: { '{field}': '.' } }),
      app('/a/{name}/{path...}', { fields: { 'config.{path}': '.' } }),
    ];
    const keys = {
      rule: 'Host(`a`)',
      weight: '1.5',
      'ports/10': '443',
      'ports/2': '80',
      'tls/d/0/main': 'a.org',
    };
    for (const [key, value] of Object.entries(keys)) store.put(`/a/web/${key}`, value);
    await run(rules);
    const record = { name: 'web', rule: 'Host(`a`)', ports: [80, 443], labels: {} };
    expect(await apps()).toEqual({
      web: { ...record, weight: 1.5, config: { 'tls/d/0/main': 'a.org' } },
    });
    store.put('/a/web/weight', null);
    store.put('/a/web/tls/d/0/main', null);
    await run(rules);
    expect(await apps()).toEqual({ web: record });
  });

  it('gives each key of any depth its own record', async () => {
    for (const key of ['x', 'x/y', 'x%2Fy', 'x/y/']) store.put(`/a/${key}`, 'v');
    await run([app('/a/{name...}', { fields: { rule: '.' } })]);
    expect(Object.keys(await apps()).sort()).toEqual(['x', 'x%252Fy', 'x%2Fy', 'x%2Fy%2F']);
  });

  it('assembles nested fields, and finds them equal despite defaults and time zones', async () => {
    store.put('/a/x/until', '2027-01-01T01:00:00.0001+01:00');
    store.put('/a/x/port', '443');
    store.put('/a/x/limit/gpu.io', '2');
    const rules = [
      app('/a/{name}/until', { fields: { 'tls.until': '.' } }),
      app('/a/{name}/port', { fields: { 'tls.issuer.port': '.' } }),
      app('/a/{name}/limit/{what}', { fields: { 'tls.limits.{what}': '.' } }),
    ];
    expect((await run(rules)).rejected()).toEqual([]);
    const tls = {
      until: '2027-01-01T00:00:00.000Z',
      issuer: { port: 443, group: 'own' },
      limits: { 'gpu.io': 2 },
    };
    expect(await apps()).toEqual({ x: { ...EMPTY, name: 'x', tls } });
  });

  it('copies whole JSON values, and maps a pattern without names', async () => {
    store.put('/config', '{"ttl":30,"slots":[{"a":true}],"standby":null}');
    const rule = app('/config', { fields: { config: '$' }, set: { name: 'pg' } });
    const patch = { ...rule, put: 'PatchApp' };
    expect((await run([patch])).rejected()[0]?.reason).toMatch(
      /config.standby is null.*nulls: omit/,
    );
    await run([rule]);
    expect(await apps()).toMatchObject({ pg: { config: { standby: null } } });
    await run([{ ...rule, nulls: 'omit' }]);
    expect(await apps()).toEqual({
      pg: { ...EMPTY, name: 'pg', config: { ttl: 30, slots: [{ a: true }] } },
    });
    store.put('/config', null);
    await run([rule]);
    expect(await apps()).toEqual({});
  });

  it('rejects keys that disagree, and keeps a record until its last key is deleted', async () => {
    const rules = [
      app('/a/{name}', { fields: { rule: '.' } }),
      app('/b/{name}', { fields: { rule: '.' } }),
    ];
    store.put('/a/x', 'one');
    store.put('/b/x', 'two');
    expect((await run(rules)).rejected()[0]?.reason).toMatch(/\/a\/x and \/b\/x give rule/);
    store.put('/a/x', 'two');
    await run(rules);
    store.put('/a/x', null);
    await run(rules);
    expect(await apps()).toMatchObject({ x: { rule: 'two' } });
  });

  it.each(['/a/{x}/{x}', '/a/{x...}/{y...}', '/a/{x*}', '/a/**'])(
    'rejects the pattern %s',
    (keys) => {
      expect(keyMappingsSchema.safeParse([app(keys)]).success).toBe(false);
    },
  );

  it('matches any literal pattern, and captures exactly the rest of the key', () => {
    const text = fc.string({ unit: fc.constantFrom(...'a/.+?^$()|[]\\-\n}é😀') });
    const property = fc.property(text, text, (literal, rest) => {
      const map = new KeyMap([app(`${literal}{name...}`)]);
      expect(map.prefix).toBe(literal);
      expect(map.match(literal + rest)?.captured).toEqual(rest === '' ? undefined : { name: rest });
    });
    fc.assert(property, { seed: 40, numRuns: 500 });
  });
});

describe('values', () => {
  it.each<[string | Buffer, RegExp]>([
    ['{"config":{"id":9007199254740993}}', /config.id is a number that cannot be stored exactly/],
    ['{"weight":0.12345678901234567890123}', /weight is a number/],
    ['{"weight":"9007199254740993"}', /weight/],
    ['{"rule":"a","rule":"b"}', /"rule" appears twice/],
    ['{"name":"another"}', /the key and its value give name different values/],
    ['{"unknown":1}', /unknown/],
    [Buffer.from('{"rule":"müller"}', 'latin1'), /not UTF-8/],
  ])('rejects %s', async (value, reason) => {
    store.put('/a/x', value);
    const mirror = await run([app('/a/{name}')]);
    expect(mirror.rejected()).toEqual([{ key: '/a/x', reason: expect.stringMatching(reason) }]);
    expect(await apps()).toEqual({});
  });

  it('does not merge keys that are not UTF-8', async () => {
    for (const key of ['/a/müller', '/a/möller']) store.put(Buffer.from(key, 'latin1'), '{}');
    const mirror = await run([app('/a/{name}')]);
    expect(mirror.rejected().map(({ key }) => key)).toEqual(['/a/m\\xfcller', '/a/m\\xf6ller']);
  });

  it('reads byte order marks and UTF-16, and ignores large numbers that it does not copy', async () => {
    const value = '\uFEFF{"rule":"ü","lsn":9007199254740993}';
    store.put('/a/x', value);
    store.put('/a/y', Buffer.from(value, 'utf16le'));
    await run([app('/a/{name}', { fields: { rule: 'rule' } })]);
    expect(await apps()).toMatchObject({ x: { rule: 'ü' }, y: { rule: 'ü' } });
  });

  it('stores any value exactly or rejects it', async () => {
    const rules = [app('/a/{name}', { fields: { config: '$' } })];
    const bytes = fc.uint8Array().map((each) => Buffer.from(each));
    const property = fc.asyncProperty(fc.oneof(fc.json(), fc.string(), bytes), async (value) => {
      store.put('/a/x', value);
      if ((await run(rules)).counts.refused > 0) return;
      const { config = null } = (await apps())['x'] as { config?: unknown };
      expect(config).toEqual(JSON.parse(JSON.stringify(JSON.parse(value.toString()))));
    });
    await fc.assert(property, { seed: 40, numRuns: 200 });
  });
});

describe('mass deletion', () => {
  const NAMES = ['a', 'b', 'c', 'd', 'e', 'f'];
  const write = (names: string[], value: string | null) => () => {
    for (const name of names) store.put(`/t/${name}`, value);
  };
  beforeEach(() => write(NAMES, 'eu')());

  it('is held back across restarts until it is allowed, while other changes continue', async () => {
    const mirror = await follow(TENANTS, [write(NAMES.slice(2), null), write(['a'], 'us')]);
    expect(mirror.counts.held).toBe(4);
    expect((await run(TENANTS)).counts.held).toBe(4);
    expect(await tenants()).toMatchObject({ a: { cell: 'us' }, f: { cell: 'eu' } });
    await run(TENANTS, { allowMassDelete: true });
    expect(Object.keys(await tenants())).toEqual(['a', 'b']);
  });

  it('is noticed when the keys are deleted one by one', async () => {
    await follow(
      TENANTS,
      NAMES.map((name) => write([name], null)),
    );
    expect(Object.keys(await tenants())).toEqual(['d', 'e', 'f']);
  });

  it('removes nothing while an emptied store is refilled', async () => {
    const removals = jest.spyOn(RecordStore.prototype, 'remove');
    const refill = NAMES.map((name) => write([name], 'eu'));
    const mirror = await follow(TENANTS, [write(NAMES, null), ...refill]);
    expect(removals).not.toHaveBeenCalled();
    expect(mirror.counts).toMatchObject({ keys: 6, held: 0 });
  });
});

describe('verification', () => {
  it('lists each type of difference, and changes nothing', async () => {
    for (const name of ['changed', 'deleted', 'equal', 'lost']) store.put(`/t/${name}`, 'eu');
    expect(await verify(TENANTS)).toHaveLength(4);
    expect(existsSync(target.statePath)).toBe(false);
    await run(TENANTS);
    store.put('/t/deleted', null);
    store.put('/t/equal/r/x', '{');
    await command('PlaceTenant', { tenantId: 'changed', cell: 'us' });
    await command('PlaceTenant', { tenantId: 'own', cell: 'us' });
    await command('EvictTenant', { tenantId: 'lost' });
    await command('AssignResource', { tenantId: 'own', resourceId: 'r', node: 'n', type: 'queue' });
    const before = await tenants();
    expect(await verify(TENANTS)).toMatchObject([
      {
        type: 'different',
        record: 'changed',
        detail: 'cell is "eu" in the source and "us" in metad',
      },
      { type: 'extra', record: 'deleted', key: '/t/deleted' },
      { type: 'rejected', record: 'equal/x' },
      { type: 'missing', record: 'lost' },
      { type: 'extra', record: 'own', key: null },
    ]);
    expect(await tenants()).toEqual(before);
  });
});

describe('the state file', () => {
  it('of version 1 resumes without writing equal records again', async () => {
    store.put('/t/kept', 'eu');
    for (const tenantId of ['kept', 'gone', 'own'])
      await command('PlaceTenant', { tenantId, cell: 'eu' });
    const lines = [
      '{"version":1,"from":"test"}',
      '["/t/kept","1"]',
      '["/t/gone","2"]',
      '["/t/own","3"]',
    ];
    writeFileSync(target.statePath, [...lines, '["/t/own",null]', '["/t/cut'].join('\n'));
    const writes = jest.spyOn(RecordStore.prototype, 'write');
    await run(TENANTS);
    expect(writes).not.toHaveBeenCalled();
    expect(Object.keys(await tenants())).toEqual(['kept', 'own']);
  });

  it('of version 1 resumes if the values name the records', async () => {
    store.put('/config', '{"tenantId":"acme","cell":"eu"}');
    writeFileSync(target.statePath, '{"version":1,"from":"test"}\n["/config","1"]\n');
    expect((await run([tenant({ keys: '/config' })])).counts).toMatchObject({
      keys: 1,
      refused: 0,
    });
  });

  it('names a record before it is written, so that a crash leaves no orphan', async () => {
    store.put('/t/acme', 'eu');
    let atCrash = '';
    await run(TENANTS, { onProgress: () => (atCrash = readFileSync(target.statePath, 'utf8')) });
    writeFileSync(target.statePath, atCrash);
    store.put('/t/acme', null);
    await run(TENANTS);
    expect(await tenants()).toEqual({});
  });

  it('is rejected if it is damaged or belongs to another source', async () => {
    await run(TENANTS);
    appendFileSync(target.statePath, 'damage\n');
    await expect(run(TENANTS)).rejects.toThrow(/line 2 of .* is not part of/);
    rmSync(target.statePath);
    writeFileSync(target.statePath, '{"version":1,"from":"other"}\n');
    await expect(run(TENANTS)).rejects.toThrow(/belongs to other/);
  });
});

it('leaves managed fields to metad and the status to the reconciler', async () => {
  const fields = {
    cpu: { type: 'integer', min: 0 },
    freeCpu: { type: 'integer', remainderOf: 'cpu' },
    status: { type: 'text', optional: true },
  };
  const written = { kind: 'app', about: 'An application', key: ['name'], fields };
  await target.close();
  target = new MirrorTarget([
    parseKindDeclaration({ ...written, reconciled: true, finalizers: ['cloud'] }, []),
  ]);
  const rules = [app('/a/{name}')];
  store.put('/a/web', '{"cpu":4,"freeCpu":1,"generation":99}');
  expect((await run(rules)).rejected()).toEqual([]);
  await command('PatchApp', { name: 'web', status: 'up' });
  expect(await verify(rules)).toEqual([]);
  store.put('/a/web', '{"cpu":5}');
  await run(rules);
  expect(await apps()).toMatchObject({ web: { cpu: 5, freeCpu: 5, status: 'up' } });

  await command('DeleteApp', { name: 'web' });
  expect(await verify(rules)).toMatchObject([{ detail: expect.stringContaining('being deleted') }]);
  await command('FinalizeApp', { name: 'web', finalizer: 'cloud' });
  await run(rules);
  expect(await verify(rules)).toEqual([]);
});

describe('a field with commandsOnly', () => {
  const DOOR = parseKindDeclaration(
    {
      kind: 'door',
      about: 'A door',
      key: ['name'],
      fields: {
        note: { type: 'text' },
        opened: { type: 'integer', default: 0, commandsOnly: true },
      },
      commands: { OpenDoor: { set: { opened: 'self.opened + 1' }, event: 'DoorOpened' } },
    },
    [],
  );
  const rules = [{ keys: '/d/{name}', put: 'PutDoor', remove: 'DeleteDoor' }];

  it('is compared only if the source has a value', async () => {
    await target.close();
    target = new MirrorTarget([DOOR]);
    store.put('/d/a', '{"note":"old"}');
    await run(rules);
    await (await target.client).command('OpenDoor', { name: 'a' });
    expect(await verify(rules)).toEqual([]);
    store.put('/d/a', '{"note":"new"}');
    await run(rules);
    expect(await verify(rules)).toEqual([]);
    store.put('/d/a', '{"note":"newer","opened":7}');
    await run(rules);
    expect(await target.records('ListDoors')).toMatchObject({ a: { note: 'new', opened: 1 } });
    expect(await verify(rules)).toHaveLength(1);
  });
});

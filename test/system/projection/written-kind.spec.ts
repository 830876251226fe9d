import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { buildRecordPredicate, type KindDeclaration } from '@metad/kinds';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { applyTestKind } from '../../../src/consensus/kinds/testing/applied.js';
import { ProjectedNode } from '../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

// Writes every field type of an applied kind to SQL and reads it back.
const written = {
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  fields: {
    size: { type: 'integer' },
    load: { type: 'number', optional: true },
    state: { type: 'enum', values: ['building', 'ready'] },
    isOpen: { type: 'boolean', optional: true },
    since: { type: 'time', optional: true },
    node: { type: 'id', optional: true },
    notes: { type: 'json', optional: true },
    labels: { type: 'labels' },
    slots: { type: 'list', of: 'integer' },
    zones: { type: 'list' },
    // These field names are reserved words in SQL.
    user: { type: 'text', optional: true },
    order: { type: 'integer', optional: true },
  },
  indexes: [
    'size',
    'load',
    'state',
    'isOpen',
    'since',
    'labels',
    'slots',
    'zones',
    'user',
    'order',
    ['node', 'size'],
  ],
};
const known = new KnownKinds();
applyTestKind(known, written);
const kind = known.registry.kind(written.kind)?.declaration as KindDeclaration;

const full = {
  region: 'eu',
  pool: 'a',
  size: 2 ** 40,
  load: -1.5e-7,
  state: 'ready',
  isOpen: true,
  // The latest representable time, which is often used to mean "forever".
  since: '9999-12-31T23:59:59.999Z',
  node: 'n1',
  notes: { a: [1, { b: 'x\n"é' }], c: false },
  labels: { tier: 'hot' },
  slots: [3, 1],
  zones: ['z2', 'z1'],
  user: 'ann',
  order: 3,
};
const bare = {
  region: 'eu',
  pool: 'b',
  size: 0,
  state: 'building',
  labels: {},
  slots: [],
  zones: [],
};

let postgres: TestDatabase;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await openTestDatabase();
  node = new ProjectedNode({ url: postgres.url, kinds: known });
  for (const value of [full, bare, old]) {
    const about = { type: 'GpuPoolChanged', kind: kind.kind, namespace: 'prod' };
    node.log.append(asPartitionId(1), { ...about, key: `eu/${value.pool}`, value });
  }
  node.catchUp();
});
afterAll(async () => {
  await node.dispose();
  await postgres.close();
});

/** A record that was written before the kind had labels and lists. */
const old = { region: 'eu', pool: 'c', size: 7, state: 'ready' };

describe('the table of an applied kind', () => {
  it('matches the records when verified', () => node.proven());

  it.each([
    { region: 'eu', size: 2 ** 40 },
    { size: String(2 ** 40) },
    { load: '-1.5e-7' },
    { node: 'n1' },
    { isOpen: 'true' },
    { since: full.since },
    { label: 'tier=hot' },
    { slot: 3 },
    { slot: '1' },
    { zone: 'z1' },
    { user: 'ann' },
    { order: 3 },
  ])('finds the record by %j and returns it unchanged', async (params) => {
    const { items = [] } = await node.query('ListGpuPools', { params });
    expect(items.map(({ data }) => data)).toEqual([full]);
    const passes = buildRecordPredicate(kind, params);
    expect([full, bare].filter((value) => passes({ value, ownership: null }))).toEqual([full]);
  });

  it('returns empty labels and lists for a record that predates those fields', async () => {
    const { items = [] } = await node.query('ListGpuPools', { params: { size: 7 } });
    const missing = { labels: {}, slots: [], zones: [] };
    expect(items.map(({ data }) => data)).toEqual([{ ...old, ...missing }]);
  });

  it.each([
    ['region', { eu: 3 }],
    ['size', { 0: 1, 7: 1, [2 ** 40]: 1 }],
    ['isOpen', { null: 2, true: 1 }],
    ['order', { null: 2, 3: 1 }],
  ])('counts its records by %s', async (field, counts) => {
    const { items = [] } = await node.query('CountBy', { params: { kind: kind.kind, field } });
    expect(Object.fromEntries(items.map(({ value, count }) => [value, count]))).toEqual(counts);
  });

  it('omits optional fields that were not written', async () => {
    const { items = [] } = await node.query('ListGpuPools', { params: { state: 'building' } });
    expect(items.map(({ data }) => data)).toEqual([bare]);
  });
});

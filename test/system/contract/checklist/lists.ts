import { describe, expect, it } from '@jest/globals';
import type { Bench } from './bench.js';
import { SAMPLE } from './sample.js';
import { replyOf, type Fields } from './wire.js';

interface List {
  readonly query: string;
  readonly rows: readonly Fields[];
  /** Fields that identify a row within its namespace, in the sort order of the list. */
  readonly id: readonly string[];
  readonly filters: Fields;
  /** True if the list returns parts of records, such as shards, without the enclosing record. */
  readonly ofParts?: true;
}

const LISTS: readonly List[] = [
  {
    query: 'ListTenants',
    rows: SAMPLE.tenants,
    id: ['tenantId'],
    filters: { cell: 'us-1', node: 'node-b', tier: 'silver', label: 'zone=z2' },
  },
  {
    query: 'ListResources',
    rows: SAMPLE.resources,
    id: ['tenantId', 'resourceId'],
    filters: { tenantId: 't-2', node: 'node-a', owner: 'you', type: 'queue', label: 'app' },
  },
  {
    query: 'ListInstances',
    rows: SAMPLE.instances,
    id: ['service', 'instanceId'],
    filters: { service: 'jobs', zone: 'z2', tag: 'blue' },
  },
  {
    query: 'ListShards',
    rows: SAMPLE.shards,
    id: ['map', 'shardId'],
    filters: { node: 'node-a' },
    ofParts: true,
  },
  {
    query: 'ListRoutes',
    rows: SAMPLE.routes,
    id: ['table', 'routeId'],
    filters: { backend: 'blue' },
    ofParts: true,
  },
];

/** Returns every subset of the filters. */
function subsets(filters: Fields): Fields[] {
  return Object.entries(filters).reduce<Fields[]>(
    (all, [name, value]) => [...all, ...all.map((some) => ({ ...some, [name]: value }))],
    [{}],
  );
}

/** True if the row matches the filter parameter. Implemented independently of the product. */
function passes(row: Fields, name: string, wanted: unknown): boolean {
  if (name === 'label') return labelPasses((row['labels'] ?? {}) as Fields, wanted);
  if (name === 'tag') return (row['tags'] as unknown[]).includes(wanted);
  if (name !== 'backend') return row[name] === wanted;
  return (row['targets'] as Fields[]).some(({ backend }) => backend === wanted);
}

function labelPasses(labels: Fields, wanted: unknown): boolean {
  if (typeof wanted !== 'string') {
    return Object.entries(wanted as Fields).every(([name, value]) => labels[name] === value);
  }
  const [name = '', value] = wanted.split(/=(.*)/s, 2);
  return value === undefined ? name in labels : labels[name] === value;
}

const recordOf = ({ namespace, owner, ...data }: Fields): Fields => ({
  namespace,
  data,
  ...(owner !== undefined && { owner }),
});

function expectedOf({ rows, id, ofParts }: List, namespace: string, params: Fields): Fields[] {
  const key = (row: Fields): string =>
    ['namespace', ...id].map((name) => String(row[name])).join('\0');
  return rows
    .filter((row) => namespace === '_all' || row['namespace'] === namespace)
    .filter((row) => Object.entries(params).every((param) => passes(row, ...param)))
    .sort((a, b) => (key(a) < key(b) ? -1 : 1))
    .map((row) => (ofParts ? row : recordOf(row)));
}

export function listsChapter(bench: () => Bench): void {
  describe('lists', () => {
    it.each(LISTS.flatMap((list) => ['prod', '_all'].map((namespace) => ({ list, namespace }))))(
      '$list.query answers every combination of its filters in $namespace, page by page',
      async ({ list, namespace }) => {
        const { wire } = bench();
        for (const params of subsets(list.filters)) {
          const expected = expectedOf(list, namespace, params);
          const items = await wire.list(list.query, params, namespace, { limit: 3 });
          expect({ params, items }).toMatchObject({ params, items: expected });
          expect(items).toHaveLength(expected.length);
        }
      },
    );

    it.each([['app=web'], ['app'], [{ app: 'web' }], [{ app: 'web', zone: 'z2' }], ['zone=z9']])(
      'accept a label filter written as %j',
      async (label) => {
        const { wire } = bench();
        const list = LISTS[1] as List;
        const items = await wire.list('ListResources', { label }, 'prod', {});
        expect(items).toMatchObject(expectedOf(list, 'prod', { label }));
      },
    );

    it('ListServices counts the instances of each service', async () => {
      const { wire } = bench();
      const all = await wire.list('ListServices', {}, '_all', { limit: 1 });
      expect(all).toEqual(
        ['prod', 'stage'].flatMap((namespace) =>
          ['api', 'jobs'].map((service) => ({ namespace, service, instances: 6 })),
        ),
      );
    });

    it.each([
      ['tenant', 'cell', { 'eu-1': 6, 'us-1': 6 }],
      ['resource', 'node', { 'node-a': 6, 'node-b': 6 }],
      ['resource', 'tenantId', { 't-0': 4, 't-1': 4, 't-2': 4 }],
      ['resource', 'owner', { me: 2, you: 1, null: 9 }],
      ['instance', 'service', { api: 6, jobs: 6 }],
      ['shard-map', 'node', { 'node-a': 2, 'node-b': 1, 'node-c': 1 }],
      ['routing-table', 'table', { web: 3 }],
    ])('CountBy counts %s by %s', async (kind, field, expected) => {
      const { wire } = bench();
      const items = await wire.list('CountBy', { kind, field }, 'prod', { limit: 1 });
      const counted = items.map(({ value, count }) => [String(value), count]);
      expect(Object.fromEntries(counted)).toEqual(expected);
    });

    it.each([
      [{ kind: 'resource' }, 'tenantId resourceId', 12],
      [{ kind: 'resource', id: 't-1/' }, 'tenantId resourceId', 4],
      [{ kind: 'resource', order: '-node', where: { type: 'queue' } }, '-node tenantId', null],
      [{ kind: 'resource', order: 'owner' }, 'owner', 3],
      [{ kind: 'tenant', id: 't', order: 'tier' }, 'tier tenantId', null],
    ])('Browse shows %j by pages, in order of %s', async (params, order, many) => {
      const { wire } = bench();
      const items = await wire.list('Browse', params, 'prod', { limit: 2 });
      const [first = '', ...others] = order.split(' ');
      const keyOf = ({ data, owner }: Fields): string =>
        [first.replace('-', ''), ...others]
          .map((name) => String({ ...(data as Fields), owner }[name]))
          .join('\0');
      const keys = items.map(keyOf);
      const sorted = [...keys].sort();
      expect(keys).toEqual(first.startsWith('-') ? sorted.reverse() : sorted);
      expect(new Set(items.map(({ id }) => id)).size).toBe(many ?? items.length);
      expect(items.length).toBeGreaterThan(0);
    });

    it('Facets returns the most frequent values of each field among the selected records', async () => {
      const { wire } = bench();
      const told = async (params: Fields, namespace: string): Promise<Fields> => {
        const items = await wire.list('Facets', params, namespace, { limit: 3 });
        const named = items.map(({ field, value, count }) => [
          [field, value].map(String).join(' '),
          count,
        ]);
        return Object.fromEntries(named) as Fields;
      };
      const all = await told({ kind: 'resource' }, 'prod');
      expect(all).toMatchObject({ 'null undefined': 12, 'node node-a': 6, 'tenantId t-2': 4 });
      const some = await told({ kind: 'resource', id: 't-1/', where: { node: 'node-a' } }, 'prod');
      expect(some['tenantId t-1']).toBe(some['null undefined']);
      expect(some['node node-b']).toBeUndefined();
      const both = await told({ kind: 'shard-map' }, '_all');
      expect(both['namespace prod']).toBeGreaterThan(0);
    });

    it('end a page at 512 KiB and continue from the cursor', async () => {
      const { wire } = bench();
      const labels = Object.fromEntries(
        Array.from({ length: 60 }, (_, at) => [`label-${at}`, 'x'.repeat(240)]),
      );
      const ids = Array.from({ length: 45 }, (_, at) => `big-${at}`).sort();
      await Promise.all(
        ids.map((resourceId) =>
          wire.done(
            'AssignResource',
            { tenantId: 'bulk', resourceId, node: 'n', labels },
            {},
            'bulk',
          ),
        ),
      );
      const request = { params: { tenantId: 'bulk' }, limit: 1_000 };
      const first = replyOf(await wire.query('ListResources', request, 'bulk'));
      const bytes = Buffer.byteLength(JSON.stringify(first['items']));
      expect(bytes).toBeLessThanOrEqual(512 * 1024);
      expect(bytes).toBeGreaterThan(400 * 1024);
      const { cursor } = first;
      const rest = replyOf(await wire.query('ListResources', { ...request, cursor }, 'bulk'));
      const all = [...(first['items'] as Fields[]), ...(rest['items'] as Fields[])];
      expect(all.map(({ id }) => id)).toEqual(ids.map((resourceId) => `bulk/${resourceId}`));
      expect(rest['cursor']).toBeUndefined();
    });

    it.each([
      ['limit', { limit: 1_001 }],
      ['limit', { limit: -1 }],
      ['cursor', { cursor: 'nonsense' }],
      ['maxLagMs', { consistency: 'bounded' }],
      ['consistency', { consistency: 'eventual' }],
    ])('report an invalid %s for %j', async (field, more) => {
      const { error } = await bench().wire.query('ListTenants', { params: {}, ...more });
      expect(error?.details['faults']).toEqual([expect.objectContaining({ field })]);
    });

    it('reject a cursor from a different list', async () => {
      const { wire } = bench();
      const request = { params: {}, limit: 1 };
      const { cursor } = replyOf(await wire.query('ListTenants', request));
      const { error } = await wire.query('ListTenants', { params: { cell: 'eu-1' }, cursor });
      expect(error?.details['faults']).toEqual([expect.objectContaining({ field: 'cursor' })]);
    });
  });
}

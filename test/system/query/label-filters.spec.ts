import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { resourceKindDeclaration } from '@metad/kinds';
import { queriesForKind, type ListQuery } from '@metad/kinds/queries';
import { Client } from 'pg';
import { buildPageStatement } from '../../../src/query/page-reader.js';
import { openTestProjections } from '../../fixtures/projection/projection-schema.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

// PostgreSQL can find a page of labelled rows by scanning in list order or by using the label
// index. The better plan depends on how many rows have the label.

const rows = 120_000;
const pageRows = 250;
let postgres: TestDatabase;
let model: Awaited<ReturnType<typeof openTestProjections>>;
let client: Client;

beforeAll(async () => {
  postgres = await openTestDatabase();
  model = await openTestProjections(postgres.url);
  const options = `-c search_path=${model.schema}`;
  client = new Client({ connectionString: postgres.url, options });
  await client.connect();
  await query(`INSERT INTO resource_v1 (namespace, tenant_id, resource_id, node, labels, version,
      created_at, updated_at, index, partition)
    SELECT 'prod', 't' || n * 7919::bigint % 3000, 'db-' || n, 'node-' || n % 200,
      jsonb_build_object('id', 'i' || n / 4,
        'app', (ARRAY['web', 'api', 'db', 'queue'])[1 + n % 4],
        'role', CASE n WHEN 1 THEN 'web' ELSE 'none' END),
      1, now(), now(), n, n % 16
    FROM generate_series(1, ${rows}) n`);
  await query('VACUUM ANALYZE resource_v1');
});
afterAll(async () => {
  await client.end();
  await model.close();
  await postgres.close();
});

const query = async (text: string, values: readonly unknown[] = []) =>
  (await client.query<Record<string, unknown>>(text, [...values])).rows;

interface Plan {
  readonly 'Node Type': string;
  readonly 'Index Name'?: string;
  readonly 'Actual Rows': number;
  readonly 'Rows Removed by Filter'?: number;
  readonly Plans?: readonly Plan[];
}

const steps = (plan: Plan): readonly Plan[] => [plan, ...(plan.Plans ?? []).flatMap(steps)];

/** Returns the plan nodes for a page of `ListResources`, and the number of rows examined. */
async function found(params: Record<string, unknown>, after: string[] | null = null) {
  const [list] = queriesForKind(resourceKindDeclaration).queries.filter(
    ({ mode }) => mode === 'list',
  );
  const request = { namespace: 'prod', params };
  const { text, values } = buildPageStatement(list as ListQuery, request, after, pageRows);
  const [row] = await query(`EXPLAIN (ANALYZE, FORMAT JSON) ${text}`, values);
  const [{ Plan: plan }] = row['QUERY PLAN'] as [{ readonly Plan: Plan }];
  const all = steps(plan);
  return {
    names: all.map((step) => step['Node Type']),
    seen: Math.max(...all.map((s) => s['Actual Rows'] + (s['Rows Removed by Filter'] ?? 0))),
  };
}

describe('a page with a range or a sort field', () => {
  it.each<[Record<string, unknown>, string[] | null]>([
    [{ node: { gte: 'node-1' } }, null],
    [{ node: { gt: 'node-150', lt: 'node-153' } }, null],
    [{ sort: '-node' }, null],
    [{ sort: '-node' }, ['node-150', 'prod', 't5', 'db-1']],
    [{ sort: 'tenantId' }, ['t2', 'prod', 'db-1']],
  ])('%j after %j is read in order from an index', async (params, after) => {
    expect(await found(params, after)).toEqual({ names: ['Limit', 'Index Scan'], seen: pageRows });
  });
});

describe('a page with a selector', () => {
  it.each(['app in (web,db)', 'app!=web', 'app notin (web,db),!legacy', 'app'])(
    '%s is read in list order, because many rows match',
    async (selector) => {
      const { names, seen } = await found({ selector });
      expect(names).toEqual(['Limit', 'Index Scan']);
      expect(seen).toBeLessThan(rows / 20);
    },
  );

  it.each(['id in (i7,i8)', 'id=i7,app!=web', 'legacy', 'role=web'])(
    '%s uses the label index, because few rows match',
    async (selector) => {
      const { names, seen } = await found({ selector });
      expect(names).toContain('Bitmap Index Scan');
      expect(seen).toBeLessThanOrEqual(8);
    },
  );
});

describe('a page of labelled rows', () => {
  it('is read in list order when many rows have the label', async () => {
    const { names, seen } = await found({ label: 'app=web' });
    expect(names).toEqual(['Limit', 'Index Scan']);
    expect(seen).toBeLessThan(rows / 20);
  });

  it('uses the label index for a rare label, even one that appears in the statistics', async () => {
    const sampled =
      await query(`SELECT (regexp_matches(histogram_bounds::text, 'i\\d+', 'g'))[1] AS id
      FROM pg_stats WHERE tablename = 'resource_v1' AND attname = 'labels'
        AND schemaname = '${model.schema}' OFFSET 200 LIMIT 5`);
    expect(sampled).toHaveLength(5);
    for (const { id } of [{ id: 'i7' }, { id: 'nowhere' }, ...sampled]) {
      const { names, seen } = await found({ label: `id=${String(id)}` });
      expect(names).toContain('Bitmap Index Scan');
      expect(seen).toBeLessThanOrEqual(4);
    }
  });
});

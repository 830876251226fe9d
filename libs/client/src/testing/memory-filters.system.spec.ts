import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { encodeCursor, hashQueryForPageCursor } from '@metad/kinds/queries';
import type { MetadClient } from '../metad-client.js';
import { MemoryMetad } from './index.js';

const memory = new MemoryMetad({ gathered: 'none' });
let metad: MetadClient;

beforeAll(async () => {
  metad = await memory.client('prod');
  const resources = {
    a: { type: '😀', labels: { tier: 'web' } },
    b: { labels: { 'made in (year)': '2020', formula: '=A1', '!a b': 'x' } },
    c: { type: '\uFFFD' },
    d: { labels: { formula: 'A1' } },
  };
  for (const [resourceId, fields] of Object.entries(resources)) {
    await metad.command('AssignResource', { tenantId: 'acme', resourceId, node: 'n1', ...fields });
  }
});
afterAll(() => memory.close());

it.each([
  [{ sort: 'type' }, 'c a b d'],
  [{ sort: '-type' }, 'a c d b'],
  [{ type: { gt: 'x' } }, 'c a'],
  [{ selector: 'tier!=web' }, 'b c d'],
  [{ label: 'made in (year)=2020' }, 'b'],
  [{ label: '!a b' }, 'b'],
  [{ label: 'formula==A1' }, 'b d'],
  [{ label: ['formula==A1', '!a b'] }, 'b'],
  [{ selector: 'formula==A1' }, 'd'],
])('MemoryMetad pages through %j like a real node', async (params, expected) => {
  const ids: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await metad.query('ListResources', params, {
      limit: 1,
      ...(cursor && { cursor }),
    });
    ids.push(...page.items.map(({ data }) => data.resourceId));
    cursor = page.cursor;
  } while (cursor !== undefined);
  expect(ids.join(' ')).toBe(expected);
});

it('MemoryMetad counts only the records that a selector matches', async () => {
  const params = { kind: 'resource', field: 'node', selector: '!tier' } as const;
  expect((await metad.query('CountBy', params)).items).toMatchObject([{ value: 'n1', count: 3 }]);
});

it.each([
  ['0.2', '\uFFFD'],
  ['0.3', '=\uFFFD'],
])('continues CountBy from a cursor of release %s', async (_release, key) => {
  const params = { kind: 'resource', field: 'type' } as const;
  const cursor = encodeCursor(hashQueryForPageCursor('CountBy', 'prod', params), ['prod', key]);
  expect((await metad.query('CountBy', params, { cursor })).items).toMatchObject([{ value: '😀' }]);
});

import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { resourceKindDeclaration } from '@metad/kinds';
import { queriesForKind, type ListQuery } from '@metad/kinds/queries';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { dueRuns } from '../../../../test/fixtures/share.js';
import { recordToJson } from '../record-text.js';
import { RecordStore } from '../records/record-store.js';
import { readIndexedPage } from './indexed-page.js';

const query = queriesForKind(resourceKindDeclaration).queries.find(
  ({ mode }) => mode === 'list',
) as ListQuery;
const listOf = (params) => query.asEqualityList(params as never);
const { field } = listOf({ node: 'a' });

/** A character below the slash shows whether keys are compared field by field. */
const TENANTS = ['t', 't-1', 't0', 'é', '\uFFFD', '😀', 'a"b', 'a\\b'];
const NODES = ['a', 'b', null];

const compareKeys = (one: string, other: string) =>
  Buffer.compare(...[one, other].map((key) => Buffer.from(key.replace('/', '\0'))));

/** Three partitions, beside a plain map of their records. */
class Partitions {
  readonly stores = [1, 2, 3].map((seed) => new RecordStore(BUILT_IN_KINDS, seed));
  private readonly model = new Map();
  private version = 0;

  write({ namespace = 'prod', tenant = 't', number, node, isOwned = false }, store = number % 3) {
    const key = `${tenant}/r${number}`;
    const before = this.model.get(`${namespace} ${key}`) ?? null;
    if (node === undefined && before === null) return;
    const version = (this.version += 1);
    const after =
      node === undefined
        ? null
        : {
            kind: 'resource',
            namespace,
            key,
            value: {
              tenantId: tenant,
              resourceId: `r${number}`,
              labels: {},
              ...(node && { node }),
            },
            version,
            lease: null,
            ownership: isOwned ? { owner: 'w1', fence: version, lease: null } : null,
            createdAt: before?.createdAt ?? version * 86_400_123,
            updatedAt: version * 86_400_123,
            index: version,
          };
    this.stores[store].replace(before, after);
    if (after === null) this.model.delete(`${namespace} ${key}`);
    else this.model.set(`${namespace} ${key}`, after);
  }

  index(rowsMax: number): void {
    for (const { lists } of this.stores) {
      if (lists.find(field) === undefined) lists.create(field);
      lists.indexExisting(rowsMax);
    }
  }

  /** Returns the items of each page. */
  pages(node: string, request: object) {
    const pages = [];
    for (let after = null; pages.length === 0 || after !== null;) {
      const page = readIndexedPage(this.stores, listOf({ node }), {
        namespace: 'prod',
        bytesMax: 1e6,
        isStoredAsListed: true,
        after,
        ...request,
      });
      pages.push(JSON.parse(page.json));
      after = page.lastKey;
    }
    return pages;
  }

  expectedPages(node: string, { limit, bytesMax = 1e6 }) {
    const texts = [...this.model.values()]
      .filter((record) => record.namespace === 'prod' && record.value.node === node)
      .sort((one, other) => compareKeys(one.key, other.key))
      .map(recordToJson);
    const pages = [[]];
    let bytes = 0;
    for (const text of texts) {
      const size = Buffer.byteLength(text) + 1;
      const { length } = pages.at(-1);
      if (length === limit || (length > 0 && bytes + size > bytesMax)) {
        pages.push([]);
        bytes = 0;
      }
      pages.at(-1).push(JSON.parse(text));
      bytes += size;
    }
    return pages;
  }
}

const write = fc.record(
  {
    namespace: fc.constantFrom('prod', 'prod', 'dev'),
    tenant: fc.constantFrom(...TENANTS),
    number: fc.nat(5),
    node: fc.constantFrom(...NODES, undefined),
    isOwned: fc.boolean(),
    indexedRows: fc.nat(2),
  },
  { noNullPrototype: true },
);
const request = fc.record({
  limit: fc.integer({ min: 1, max: 9 }),
  bytesMax: fc.integer({ min: 1, max: 1_500 }),
  isStoredAsListed: fc.boolean(),
});

describe('the pages of an index', () => {
  it('equal the sorted records, also if they were written while the index was built', () => {
    const writes = fc.array(write, { minLength: 40, maxLength: 120 });
    fc.assert(
      fc.property(writes, writes, request, (earlier, later, asked) => {
        const partitions = new Partitions();
        for (const one of earlier) partitions.write(one);
        for (const one of later) {
          partitions.index(one.indexedRows);
          partitions.write(one);
        }
        partitions.index(Infinity);
        for (const node of ['a', 'b'])
          expect(partitions.pages(node, asked)).toEqual(partitions.expectedPages(node, asked));
      }),
      dueRuns(128),
    );
  });

  it('stay in order while one value gains and loses many records', () => {
    const partitions = new Partitions();
    partitions.index(0);
    const numbers = Array.from({ length: 900 }, (_, at) => (at * 7_919) % 900);
    const expectPages = () =>
      expect(partitions.pages('a', { limit: 128 })).toEqual(
        partitions.expectedPages('a', { limit: 128 }),
      );
    for (const number of numbers) partitions.write({ number, node: 'a' }, 0);
    expectPages();
    for (const number of numbers.slice(0, 800))
      partitions.write({ number, node: number % 2 === 0 ? 'b' : undefined }, 0);
    expectPages();
    for (const number of numbers) partitions.write({ number, node: undefined }, 0);
    expect(partitions.pages('a', { limit: 1 })).toEqual([[]]);
    expect(partitions.stores[0].lists.bytes).toBe(0);
  });

  it('are missing while the index of one partition is incomplete or dropped', () => {
    const partitions = new Partitions();
    for (let number = 0; number < 9; number += 1) partitions.write({ number, node: 'a' });
    const asked = { namespace: 'prod', after: null, limit: 9, bytesMax: 1e6 };
    const read = () => readIndexedPage(partitions.stores, listOf({ node: 'a' }), asked);
    partitions.index(2);
    expect(read()).toBeNull();
    partitions.index(1);
    expect(JSON.parse(read().json)).toHaveLength(9);
    partitions.stores[1].lists.dropAll();
    expect(read()).toBeNull();
  });
});

describe('an equality list', () => {
  it.each([{}, { node: 'a', tenantId: 't' }, { node: 'a', sort: 'node' }, { label: 'a=b' }])(
    'is not %j',
    (params) => expect(listOf(params)).toBeNull(),
  );

  it.each([{ in: ['a'] }, { gte: 'a' }, { ne: 'a' }])('has no comparison such as %j', (node) =>
    expect(listOf({ node })).toBeNull(),
  );
});

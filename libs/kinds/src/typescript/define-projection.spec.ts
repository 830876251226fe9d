import { describe, expect, it } from '@jest/globals';
import type { MetadError } from '@metad/contract';
import { createTestRecord } from '@metad/eventsourcing/testing';
import {
  defineKind,
  defineProjection,
  compileKinds,
  type UntypedCustomProjection,
} from './index.js';

const pool = defineKind({
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  fields: {
    size: { type: 'integer', min: 0 },
    nodes: { type: 'list' },
    note: { type: 'text', optional: true },
  },
});

const perNode = defineProjection({
  name: 'gpus_per_node',
  about: 'GPUs of each node',
  version: 3,
  of: [pool],
  key: { node: { type: 'text' } },
  sums: { gpus: 'GPUs of its pools' },
  indexes: ['node'],
  from: ({ data: { nodes, size } }) => nodes.map((node) => ({ node, gpus: size })),
});

const nodes = defineProjection({
  name: 'nodes_named',
  about: 'Every node that a record names',
  version: 1,
  of: [pool, 'resource'],
  key: { node: { type: 'text' } },
  columns: { note: { type: 'text', optional: true }, isBusy: { type: 'boolean' } },
  from(record) {
    if (record.kind === 'resource') {
      return [{ node: record.data.node, isBusy: record.owner !== undefined }];
    }
    const { nodes: named, note } = record.data;
    return named.map((node) => ({ node, isBusy: true, ...(note !== undefined && { note }) }));
  },
});

const definitionsOf = (...projections: UntypedCustomProjection[]) =>
  compileKinds([pool], true, undefined, projections).projections;

const record = (value: object) =>
  createTestRecord({ kind: 'gpu-pool', key: 'eu/a', value: { region: 'eu', pool: 'a', ...value } });

/** Returns the rows that a projection produces for a record. */
function rowsOf(projection: UntypedCustomProjection, value: object): unknown {
  const [definition] = definitionsOf(projection);
  return definition?.handler.rowsOf?.(record(value))[0]?.rows;
}

describe('a custom projection', () => {
  it('has a table whose columns are declared like record fields', () => {
    const [sums, rows] = definitionsOf(perNode, nodes).map(({ tables }) => tables[0]);
    const columnsOf = (table: typeof sums) => table?.columns.map(({ name, type }) => [name, type]);
    expect(sums).toMatchObject({ writes: 'sum', revision: 3, keyColumns: 1, filters: ['node'] });
    expect(columnsOf(sums)).toEqual([
      ['node', 'text'],
      ['records', 'sum'],
      ['gpus', 'sum'],
    ]);
    expect(rows).toMatchObject({ writes: 'upsert', keyColumns: 4 });
    expect(columnsOf(rows)).toEqual([
      ['kind', 'text'],
      ['namespace', 'text'],
      ['id', 'text'],
      ['node', 'text'],
      ['note', 'text'],
      ['is_busy', 'boolean'],
    ]);
  });

  it('stores the rows that its function returns, one per key', () => {
    const size = 2 ** 53 - 1;
    expect(rowsOf(perNode, { size, nodes: ['n1', 'n2'] })).toEqual([
      ['n1', 1, size],
      ['n2', 1, size],
    ]);
    const twice: UntypedCustomProjection = {
      ...perNode,
      from: () => [
        { node: 'n1', gpus: size },
        { node: 'n1', gpus: size },
      ],
    };
    expect(rowsOf(twice, {})).toEqual([['n1', 1, String(2n * BigInt(size))]]);
    expect(rowsOf(nodes, { size: 1, nodes: ['n1'] })).toEqual([
      ['gpu-pool', 'prod', 'eu/a', 'n1', null, true],
    ]);
  });

  it('passes an empty list for a record that predates a list field', () => {
    expect(rowsOf(perNode, { size: 1 })).toEqual([]);
  });

  it.each([
    [
      'throws',
      () => {
        throw new TypeError('x is undefined');
      },
      'FUNCTION_FAILED: TypeError: x is undefined',
    ],
    [
      'gives no list',
      () => ({ node: 'n1', gpus: 1 }),
      "ROWS_UNFIT: the projection's from function must return a list of rows",
    ],
    ['gives NaN', () => [{ node: 'n1', gpus: Number.NaN }], 'ROWS_UNFIT: gpus must be'],
    ['gives half a GPU', () => [{ node: 'n1', gpus: 0.5 }], 'ROWS_UNFIT: gpus must be'],
    ['gives no node', () => [{ gpus: 1 }], 'ROWS_UNFIT: node is required'],
    ['gives too much', () => [{ node: 'n1', gpus: 1, gpu: 2 }], 'ROWS_UNFIT: gpu is not a known'],
    [
      'gives a promise',
      async () => [],
      "ROWS_UNFIT: the projection's from function must return a list of rows",
    ],
    [
      'never ends',
      () => Array.from({ length: 1_001 }, () => ({ node: 'n1', gpus: 1 })),
      'ROWS_TOO_MANY: 1001',
    ],
  ])('fails if its function %s', (_what, from, reason) => {
    expect(() => rowsOf({ ...perNode, from: from as never }, {})).toThrow(reason);
  });

  it('fails if one record produces two rows with the same key', () => {
    const twice = { size: 1, nodes: ['n1', 'n1'] };
    expect(() => rowsOf(nodes, twice)).toThrow('ROWS_UNFIT: two rows have the key gpu-pool, prod');
  });

  it('is rejected with the errors of all projections', () => {
    const faultsOf = (...wrong: object[]): string[] => {
      try {
        definitionsOf(...(wrong as UntypedCustomProjection[]));
      } catch (error) {
        const { faults } = (error as MetadError).details as {
          faults: { field: string; reason: string }[];
        };
        return faults.map(({ field, reason }) => `${field.replace('projections.', '')} ${reason}`);
      }
      return [];
    };
    expect(
      faultsOf(
        { ...perNode, version: 0, from: 'node', sum: {} },
        { ...perNode, name: 'GpusPerNode' },
        { ...perNode, of: ['gpu-pools'], key: { load: { type: 'json' } }, indexes: ['gpus'] },
        { ...perNode, sums: { node: '', records: '' }, columns: {} },
        { ...nodes, name: 'gpu_pool', columns: { id: { type: 'id' } } },
        { ...nodes, name: 'history' },
      ),
    ).toEqual([
      'gpus_per_node.version must be 1 or more',
      'gpus_per_node.from must be a function',
      'gpus_per_node.sum is not a known field; did you mean sums?',
      'GpusPerNode.name must consist of lower-case letters, digits and underscores, such as node_load',
      'gpus_per_node.of names gpu-pools, which is not a built-in or TypeScript kind of this server; for an applied kind, use a read model of @metad/client',
      'gpus_per_node.key.load must not be optional, and must have one of the types id, text, integer, boolean, time, enum',
      'gpus_per_node.indexes.0 refers to column gpus, which is not declared in "key" or "columns"',
      'gpus_per_node.name is the name of another table',
      'gpus_per_node.sums must be set if and only if "columns" is not set',
      'gpus_per_node.sums.node is already a key column',
      'gpus_per_node.sums.records is a reserved column name',
      'gpu_pool.name is the name of another table',
      'gpu_pool.columns.id is a reserved column name',
      'history.name is a reserved name',
    ]);
  });
});

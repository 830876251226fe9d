/**
 * Describes a benchmark record: a value of about 256 bytes under a two-part key, indexed by `node`.
 * As in the other stores, the value is not indexed, unless the kind stores it in `labels`.
 */
export interface BenchRecord {
  readonly put: string;
  readonly get: string;
  /** Returns the string that is hashed to find the record's partition. */
  readonly place: (tenant: string, namespace: string) => string;
  /** Returns the data of a put command. The command is not a no-op as long as `value` changes. */
  data(tenantId: string, resourceId: string, node: string, value: string): Record<string, unknown>;
}

/** The default namespace, used unless the peer address specifies another. */
export const namespace = 'bench';

const key = ['tenantId', 'resourceId'] as const;
const itemFields = { node: { type: 'text' }, value: { type: 'text' } } as const;

/** The benchmark's applied kinds, in the format that `metactl kind apply` takes. */
export const declarations = {
  item: {
    kind: 'item',
    about: 'A value at a place',
    key,
    fields: itemFields,
    indexes: ['node'],
  },
  workload: {
    kind: 'workload',
    about: 'An item that is reconciled',
    key,
    reconciled: true,
    fields: {
      ...itemFields,
      status: { type: 'object', optional: true, fields: { node: { type: 'text' } } },
    },
  },
} as const;

const plain: BenchRecord['data'] = (tenantId, resourceId, node, value) => ({
  tenantId,
  resourceId,
  node,
  value,
});

const labelled: BenchRecord['data'] = (tenantId, resourceId, node, value) => ({
  tenantId,
  resourceId,
  node,
  labels: { value },
});

export const benchRecords = {
  item: {
    put: 'PutItem',
    get: 'GetItem',
    place: (tenant: string, namespace: string) => `kinds/item/${namespace}/${tenant}`,
    data: plain,
  },
  resource: {
    put: 'AssignResource',
    get: 'GetResource',
    place: (tenant: string) => `tenants/${tenant}/resources`,
    data: labelled,
  },
} satisfies Readonly<Record<string, BenchRecord>>;

export type BenchKind = keyof typeof benchRecords;

/** The kind that the caches of the benchmarks hold. */
export const placementKind = {
  kind: 'placement',
  about: 'The cell that serves a tenant',
  key: ['tenantId'],
  fields: { cell: { type: 'text' }, state: { type: 'text' }, epoch: { type: 'integer' } },
} as const;

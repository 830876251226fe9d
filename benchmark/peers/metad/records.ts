/**
 * What a put writes: a value of some 256 bytes under a key of two parts, indexed by its node. As in
 * other stores the value is in no index, unless `labels` hold it.
 */
export interface BenchRecord {
  readonly put: string;
  readonly get: string;
  /** What is hashed to find a record's partition. */
  readonly place: (tenant: string, namespace: string) => string;
  /** The data of a put, which is no `noop` as long as the value changes. */
  data(tenantId: string, resourceId: string, node: string, value: string): object;
}

/** Unless an address names another. */
export const namespace = 'bench';

const key = ['tenantId', 'resourceId'];

/** As an application would declare them: `metactl kind apply`. */
export const declarations = {
  item: {
    kind: 'item',
    about: 'A value at a place',
    key,
    fields: { node: { type: 'text' }, value: { type: 'text' } },
    indexes: ['node'],
  },
  rental: {
    kind: 'rental',
    about: 'A resource, declared by an application',
    key,
    fields: {
      node: { type: 'text' },
      type: { type: 'text', optional: true },
      labels: { type: 'labels' },
    },
    indexes: ['node', 'type', 'labels'],
    owner: true,
  },
};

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
    data: (tenantId: string, resourceId: string, node: string, value: string) => ({
      tenantId,
      resourceId,
      node,
      value,
    }),
  },
  resource: {
    put: 'AssignResource',
    get: 'GetResource',
    place: (tenant: string) => `tenants/${tenant}/resources`,
    data: labelled,
  },
  rental: {
    put: 'PutRental',
    get: 'GetRental',
    place: (tenant: string, namespace: string) => `kinds/rental/${namespace}/${tenant}`,
    data: labelled,
  },
} satisfies Readonly<Record<string, BenchRecord>>;

export type BenchKind = keyof typeof benchRecords;

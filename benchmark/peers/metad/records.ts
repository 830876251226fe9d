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
const referrer = {
  key,
  fields: { ...itemFields, node: { type: 'id' } },
  references: [{ kind: 'plan', by: ['node'] }],
} as const;

/** The benchmark's applied kinds, in the format that `metactl kind apply` takes. */
export const declarations = {
  item: {
    kind: 'item',
    about: 'A value at a place',
    key,
    fields: itemFields,
    indexes: ['node'],
  },
  credential: {
    kind: 'credential',
    about: 'An item with a secret value',
    key,
    fields: { ...itemFields, value: { type: 'text', maxLength: 65_536, secret: true } },
    indexes: ['node'],
  },
  note: {
    kind: 'note',
    about: 'A credential without the secret',
    key,
    fields: { ...itemFields, value: { type: 'text', maxLength: 65_536 } },
    indexes: ['node'],
  },
  subscriber: { kind: 'subscriber', about: 'An item that shares its plan', ...referrer },
  licensee: { kind: 'licensee', about: 'An item that has its own plan', ...referrer },
  named: {
    kind: 'named',
    about: 'An item with a unique value',
    key,
    fields: itemFields,
    uniqueInNamespace: ['node'],
  },
  checked: {
    kind: 'checked',
    about: 'An item with checks',
    key,
    fields: itemFields,
    indexes: ['node'],
    checks: {
      'node-name': { rule: "self.node.startsWith('node-')" },
      'value-size': { rule: 'size(self.value) >= size(self.node)' },
      'reserved-node': { rule: "self.tenantId == 'root' || self.node != 'node-root'" },
    },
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
  credential: {
    put: 'PutCredential',
    get: 'GetCredential',
    place: (tenant: string, namespace: string) => `kinds/credential/${namespace}/${tenant}`,
    data: plain,
  },
  note: {
    put: 'PutNote',
    get: 'GetNote',
    place: (tenant: string, namespace: string) => `kinds/note/${namespace}/${tenant}`,
    data: plain,
  },
  subscriber: {
    put: 'PutSubscriber',
    get: 'GetSubscriber',
    place: (tenant: string, namespace: string) => `kinds/subscriber/${namespace}/${tenant}`,
    data: (tenantId, resourceId, _node, value) => plain(tenantId, resourceId, 'r0', value),
  },
  licensee: {
    put: 'PutLicensee',
    get: 'GetLicensee',
    place: (tenant: string, namespace: string) => `kinds/licensee/${namespace}/${tenant}`,
    data: (tenantId, resourceId, _node, value) => plain(tenantId, resourceId, resourceId, value),
  },
  named: {
    put: 'PutNamed',
    get: 'GetNamed',
    place: (tenant: string, namespace: string) => `kinds/named/${namespace}/${tenant}`,
    data: (tenantId, resourceId, _node, value) => plain(tenantId, resourceId, resourceId, value),
  },
  checked: {
    put: 'PutChecked',
    get: 'GetChecked',
    place: (tenant: string, namespace: string) => `kinds/checked/${namespace}/${tenant}`,
    data: plain,
  },
  workload: {
    put: 'PutWorkload',
    get: 'GetWorkload',
    place: (tenant: string, namespace: string) => `kinds/workload/${namespace}/${tenant}`,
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

/** The kind that the caches of the benchmark `cache-loading` hold. */
export const placementKind = {
  kind: 'placement',
  about: 'The cell that serves a tenant',
  key: ['tenantId'],
  fields: { cell: { type: 'text' }, state: { type: 'text' }, epoch: { type: 'integer' } },
} as const;

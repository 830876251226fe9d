import { createNatsSubjectBuilders, type PartitionMap } from '@metad/contract';
import type { Json } from '../check/json.js';

export const namespace = 'chaos';
export const subjects = createNatsSubjectBuilders('metad.v1');

export type Kind = 'tenant' | 'resource' | 'instance' | 'shard-map' | 'routing-table';

/** A record that the workload operates on. Its key is derived from `serial` and never reused. */
export interface WorkloadRecord {
  readonly kind: Kind;
  readonly serial: number;
  readonly partition: number;
  /** The key fields that identify the record in commands and queries. */
  readonly names: Json;
}

interface KindShape {
  names(serial: number): Json;
  /**
   * Returns the record's routing key and whether it is hashed as a prefix, per the public contract.
   */
  routing(names: Json): { readonly key: string; readonly prefix: boolean };
  /** Name of the query that looks up a record by key, or null if the kind has none. */
  readonly query: string | null;
  /** The fields of the record's value that the model tracks. */
  readonly fields: readonly string[];
}

export const KINDS: { readonly [K in Kind]: KindShape } = {
  tenant: {
    names: (serial) => ({ tenantId: `t${serial}` }),
    routing: ({ tenantId }) => ({ key: `tenants/${String(tenantId)}/resources`, prefix: true }),
    query: 'GetTenant',
    fields: ['tenantId', 'cell', 'node', 'tier', 'labels'],
  },
  resource: {
    names: (serial) => ({ tenantId: `acme${serial % 16}`, resourceId: `r${serial}` }),
    routing: ({ tenantId, resourceId }) => ({
      key: `tenants/${String(tenantId)}/resources/${String(resourceId)}`,
      prefix: false,
    }),
    query: 'GetResource',
    fields: ['tenantId', 'resourceId', 'node', 'labels', 'owner'],
  },
  instance: {
    names: (serial) => ({ service: `s${serial % 8}`, instanceId: `i${serial}` }),
    routing: ({ service, instanceId }) => ({
      key: `services/${namespace}/${String(service)}/${String(instanceId)}`,
      prefix: false,
    }),
    query: null,
    fields: ['service', 'instanceId', 'address', 'port', 'zone', 'tags', 'metadata', 'ttlMs'],
  },
  'shard-map': {
    names: (serial) => ({ map: `m${serial}` }),
    routing: ({ map }) => ({ key: `shard-maps/${namespace}/${String(map)}`, prefix: true }),
    query: 'GetShardMap',
    fields: ['map', 'keyspace', 'shards'],
  },
  'routing-table': {
    names: (serial) => ({ table: `rt${serial}` }),
    routing: ({ table }) => ({ key: `routing-tables/${namespace}/${String(table)}`, prefix: true }),
    query: 'GetRoutingTable',
    fields: ['table', 'routes'],
  },
};

export const ALL_KINDS = Object.keys(KINDS) as Kind[];

/** Creates a workload record. Requires `loadKeyHashFunction()`. `serial` must be unique and below 10⁹. */
export function createWorkloadRecord(
  kind: Kind,
  serial: number,
  map: PartitionMap,
): WorkloadRecord {
  const names = KINDS[kind].names(serial);
  const { key, prefix } = KINDS[kind].routing(names);
  return { kind, serial, names, partition: map.partitionOf(key, prefix, namespace) };
}

export const idOf = ({ kind, names }: WorkloadRecord): string =>
  `${kind}/${Object.values(names).map(String).join('/')}`;

// Shows the current records and views as release 0.1 did, so that both can be compared. Only a
// renewal shows the time to live of a resource's ownership now, so the comparisons leave it out.
import type { Row } from '../cluster.js';

/** Returns a look-up's record in the form of release 0.1, or its error code. */
export function toFirstReleaseRecord({ item, error }: Row): unknown {
  if (item === undefined) return (error as Row)['code'];
  const { data, ...record } = item as Row & { data?: Row };
  if (data === undefined) {
    if ('resourceId' in record) delete record['ttlMs'];
    return record;
  }
  if (record['kind'] !== 'resource') return { ...record, ...data };
  const { type: kind = 'resource', resourceId: id } = data;
  return { ...record, ...data, kind, id, expiresAt: record['ownedUntil'] };
}

const withKind = (document: string): string => `CASE kind WHEN 'resource'
  THEN (${document}::jsonb - 'type') || jsonb_strip_nulls(jsonb_build_object('kind', ${document} -> 'type'))
  ELSE ${document}::jsonb END`;

/** The queries that return the same rows in the schema of release 0.1 and in the current one. */
export const VIEW_QUERIES: Record<string, { first: string; current: string }> = {
  tenant: { first: 'TABLE tenant', current: 'SELECT *, NULL AS fence FROM tenant' },
  resource: {
    first: `SELECT namespace, resource_id, tenant_id, node, kind, owner, labels, version, fence,
      created_at, updated_at, index, partition FROM resource`,
    current: 'SELECT *, type AS kind FROM resource',
  },
  instance: {
    first: 'TABLE service_instance',
    current: `SELECT namespace, service, instance_id, address, port::integer, zone, tags, metadata, ttl_ms,
      version, NULL AS fence, created_at, updated_at, index, partition FROM instance`,
  },
  shard: { first: 'TABLE shard', current: 'TABLE shard' },
  route: { first: 'TABLE route', current: 'TABLE route' },
  history: {
    first: `SELECT kind, namespace, record_key, valid_from_index, step, valid_from, type, version,
      fence, created_at, command, command_id, actor, reason, partition, valid_to_index, valid_to,
      data, CASE kind WHEN 'resource' THEN record::jsonb - 'ttlMs' ELSE record::jsonb END AS record
      FROM history`,
    current: `SELECT kind, namespace, record_id AS record_key, valid_from_index, step, valid_from,
      type, CASE WHEN record IS NOT NULL THEN version END AS version, fence, created_at, command,
      command_id, actor, reason, partition, valid_to_index, valid_to, ${withKind('data')} AS data,
      ${withKind('record')} || jsonb_strip_nulls(jsonb_build_object('owner', owner)) AS record
      FROM history`,
  },
};

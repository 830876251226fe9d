// Tests that programs written against the client of either release compile. This file is never run.
import type { NodeConnectionOptions } from '@nats-io/transport-node';
import {
  commandPoint,
  MetadClient,
  queryPoint,
  type ChangeMessage,
  type CommandReply,
  type InstanceRecord,
  type OpenOptions,
  type RecordBody,
  type RecordCache,
  type ResourceRecord,
  type RoutingTableRecord,
  type ShardMapRecord,
  type TenantRecord,
} from '@metad/client';

const key = { tenantId: 'acme', resourceId: 'db-1' };

export async function firstRelease(nats: NodeConnectionOptions): Promise<void> {
  const open: OpenOptions = { servers: 'nats://broker', inboxPrefix: '_INBOX_app', nats };
  const metad = await MetadClient.connect({ ...open, namespace: 'prod' });
  const reply: CommandReply = await metad.command(
    'AssignResource',
    { ...key, node: 'a', kind: 'database' },
    { expect: { kind: 'database', ttlMs: 5_000 } },
  );
  void reply.record?.['node'];
  const { item } = await metad.query('GetResource', key);
  void (item.node satisfies string);
  void (item.labels['tier'] satisfies string | undefined);
  void (item.ttlMs satisfies number | undefined);
  // @ts-expect-error A resource has no such field.
  void item.colour;
  // @ts-expect-error The node is a string.
  void (item.node satisfies number);
  for await (const { resourceId } of metad.each('ListResources', { kind: 'database' })) {
    void (resourceId satisfies string);
  }
  const shard = await metad.query('ResolveShard', { map: 'users', key: 'ann' });
  void (shard.item.version satisfies number);
  const cache: RecordCache<InstanceRecord> = metad.cache('instance', {
    indexes: { service: (instance) => instance.service, tag: ({ tags }) => tags },
  });
  void cache.by('service', 'web').map(({ address, port }) => `${address}:${port.toFixed()}`);
  for await (const message of metad.watch({ kind: 'resource', id: 'db-1' })) {
    if (message.event === 'snapshot') void message.record['node'];
    if (message.event === 'change') void [message.record?.['node'], message.before?.['node']];
  }
  void (commandPoint('prod', 'AssignResource', key) satisfies number | null);
  void (queryPoint('prod', 'GetResource', key) satisfies number | null);
}

// With `noUncheckedIndexedAccess`, the deprecated fields of the named types may be undefined.
export const cellOf = (tenant: TenantRecord): string | undefined => tenant.cell;
export const nodesOf = (map: ShardMapRecord): string[] | undefined =>
  map.shards?.map((shard) => shard.node);
export const routesOf = (table: RoutingTableRecord): string[] | undefined =>
  table.routes?.map((route) => route.routeId);

/** A program of release 0.2 extends a record type. */
export interface MeteredResource extends ResourceRecord {
  readonly nodeCount: number;
}

export async function nestedReplies(metad: MetadClient, built: ResourceRecord): Promise<unknown> {
  const { item } = await metad.query('GetResource', key);
  return [item satisfies ResourceRecord, built satisfies typeof item];
}

/** A program of release 0.2 builds records without the deprecated fields. */
export function nestedRecords(change: ChangeMessage): readonly unknown[] {
  const record: ResourceRecord = {
    kind: 'resource',
    namespace: 'prod',
    id: 'acme/db-1',
    version: 1,
    createdAt: '',
    updatedAt: '',
    data: { ...key, node: 'a', labels: {} },
  };
  const body: RecordBody = record;
  const typed: RecordBody<ResourceRecord['data']> = record;
  const moved: ResourceRecord = { ...record, data: { ...record.data, node: 'b' } };
  return [
    typed satisfies ResourceRecord,
    { ...change, record: body, before: moved } satisfies ChangeMessage,
    (change.record as ResourceRecord).data.node.length,
  ];
}

// Tests the types that the client infers from a kind's declaration. This file is never run:
// `npm run check:types` compiles it, and fails if a line that expects an error has none.
import type { CommandBus, QueryBus } from '@nestjs/cqrs';
import { MetadClient, type WireConnection } from '@metad/client';
import {
  AssignResource,
  commandsOf,
  GetResource,
  ListResources,
  queriesOf,
} from '@metad/client/cqrs';
import { defineKind } from '@metad/kinds';

const gpuPool = defineKind({
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  partitionKey: 'kinds/gpu-pool/{namespace}/{region}',
  fields: {
    size: { type: 'integer', index: true },
    node: { type: 'text', optional: true, index: true },
  },
  commands: { PutGpuPool: 'put' },
  events: { GpuPoolChanged: 'put' },
});
const a100 = { region: 'eu', pool: 'a100' };
const resource = { tenantId: 'acme', resourceId: 'db-1' };

export async function clientWithDeclaredKind(connection: WireConnection): Promise<void> {
  const metad = await MetadClient.over(connection, { namespace: 'prod', kinds: [gpuPool] });
  await metad.command('PutGpuPool', { ...a100, size: 8 });
  const { item } = await metad.query('GetGpuPool', a100);
  void (item.data.size satisfies number);
  for await (const { data } of metad.each('ListGpuPools', { node: 'n1' })) {
    void (data.node satisfies string | undefined);
  }
  // @ts-expect-error The size is declared as a number.
  await metad.command('PutGpuPool', { ...a100, size: 'large' });
  // @ts-expect-error The kind has no such field.
  await metad.query('ListGpuPools', { colour: 'red' });
}

export async function cqrsClasses(commands: CommandBus, queries: QueryBus): Promise<void> {
  const assigned = await commands.execute(new AssignResource({ ...resource, node: 'b' }));
  void (assigned.position satisfies string);
  const found = await queries.execute(new GetResource(resource));
  void (found.item.data.node satisfies string);
  // @ts-expect-error A resource requires a node.
  new AssignResource(resource);
  // @ts-expect-error Resources have no size.
  new ListResources({ size: '8' });

  const { PutGpuPool } = commandsOf(gpuPool);
  const { GetGpuPool } = queriesOf(gpuPool);
  await commands.execute(new PutGpuPool({ ...a100, size: 8 }));
  const pool = await queries.execute(new GetGpuPool(a100));
  void (pool.item.data.size satisfies number);
  // @ts-expect-error The size is declared as a number.
  new PutGpuPool({ ...a100, size: '8' });
}

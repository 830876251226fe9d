import { Test } from '@nestjs/testing';
import { expect, it } from '@jest/globals';
import { MetadClient } from '../metad-client.js';
import { METADATA_CLIENT, MetadataClientModule } from '../nest/index.js';
import { MemoryBroker } from '../testing/memory-broker.js';
import { MemoryMetad } from '../testing/memory-metad.js';

it.each([
  [true, 'metad.v1.watch.prod'],
  [false, 'metad.v1.watch.prod.tenant'],
])('with watchKinds %s, a cache in Nest does not need %s', async (watchKinds, denied) => {
  const metad = new MemoryMetad({ gathered: 'none' });
  const writer = await metad.client('prod');
  await writer.command('PlaceTenant', { tenantId: 'acme', cell: 'a' });
  const { wire } = metad;
  (wire.connection as any).forbidden.add(denied);
  const imports = [MetadataClientModule.forRoot({ ...wire, namespace: 'prod', watchKinds })];
  const app = await Test.createTestingModule({ imports }).compile();
  const cache = app.get<MetadClient>(METADATA_CLIENT).cache('tenant');
  await cache.ready();
  expect(cache.get('acme')).toMatchObject({ data: { cell: 'a' } });
  await app.close();
  await metad.close();
});

it('names the setting of the nodes if nobody serves the subject of a kind', async () => {
  let onWarning;
  const promise = new Promise((resolve) => (onWarning = resolve));
  const options = { namespace: 'prod', watchKinds: true, onWarning };
  const client = await MetadClient.over(new MemoryBroker().connect(), options);
  client.watch({ kind: 'tenant' });
  expect(await promise).toMatchObject({ message: expect.stringContaining('METAD_WATCH_KINDS=on') });
  await client.close();
});

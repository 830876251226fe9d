import { expect, it } from '@jest/globals';
import { invalidFieldError } from '@metad/contract';
import { MetadClient } from '../metad-client.js';
import { MemoryMetad } from '../testing/index.js';
import { MemoryBroker } from '../testing/memory-broker.js';

it('says that a node of an earlier release must be upgraded', async () => {
  const broker = new MemoryBroker();
  broker.answer('metad.v1.watch.prod', () =>
    invalidFieldError('consistency', 'is not a known field').toBody(),
  );
  const client = await MetadClient.over(broker.connect(), { namespace: 'prod' });
  const cache = client.cache('tenant', { consistency: 'linearizable' });
  await expect(cache.ready()).rejects.toThrow('need metad 0.4; upgrade every node');
  await client.close();
});

it('rejects an unknown consistency', async () => {
  const memory = new MemoryMetad({ gathered: 'none' });
  const cache = (await memory.client('prod')).cache('tenant', { consistency: 'strong' as never });
  await expect(cache.ready()).rejects.toThrow('must be linearizable');
  await memory.close();
});

import { expect, it } from '@jest/globals';
import { MemoryMetad } from '../testing/index.js';

it('rejects an unknown consistency', async () => {
  const memory = new MemoryMetad({ gathered: 'none' });
  const cache = (await memory.client('prod')).cache('tenant', { consistency: 'strong' as never });
  await expect(cache.ready()).rejects.toThrow('must be linearizable');
  await memory.close();
});

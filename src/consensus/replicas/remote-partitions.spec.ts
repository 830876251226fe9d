import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { asPartitionId, delay } from '@metad/foundation';
import { RemotePartitions } from './remote-partitions.js';

it('gets a read index from a follower that is 400 ms from this node and from its leader', async () => {
  const roundTripMs = 400;
  const clock = new ManualClock();
  const locator = {
    isLocal: () => false,
    noteLeader: () => undefined,
    replicasOf: () => ['n2'],
    askEach: async (_partitions, _noun, _verb, { waitMs }, timeoutMs) => {
      await delay(clock, 3 * roundTripMs);
      const isInTime = 2 * roundTripMs <= waitMs && 3 * roundTripMs <= timeoutMs;
      return new Map(isInTime ? [[1, { index: 7, leader: 'n3' }]] : []);
    },
  };
  const remote = new RemotePartitions(null, locator, null, null, { hints: () => '' }, {}, clock);
  const confirmed = remote.readIndex(asPartitionId(1), 2_000).catch((error: unknown) => error);
  await clock.advance(5_000);
  expect(await confirmed).toBe(7);
});

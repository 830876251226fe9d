import { expect, it } from '@jest/globals';
import { ClusterHeadroom } from './cluster-headroom.js';

/** Asks whether 8,000 bytes of claims from partition 1 of 8 fit a node that holds one partition. */
function findExcess(partition, memoryBytes, gatheredClaimBytes) {
  const headroom = new ClusterHeadroom(
    { read: () => ({ memoryBytes, diskBytes: 1e9, partitions: [partition] }) },
    { members: () => ['n1'] },
    {},
    { self: 'n1' },
    { monotonic: () => 0 },
  );
  const growth = { recordBytes: 0, logBytes: 0, claimBytes: 8_000, gatheredClaimBytes };
  return headroom.findExcess(new Map([[1, growth]]), 8);
}

it('divides the claims of a spread namespace among all partitions', async () => {
  expect(await findExcess(1, 2_000, undefined)).toBeNull();
  expect(await findExcess(2, 1_000, undefined)).toContain('of memory on node n1');
});

it('expects the claims of a gathered namespace in its own partition', async () => {
  expect(await findExcess(1, 2_000, 8_000)).toContain('of memory on node n1');
  expect(await findExcess(2, 1_000, 8_000)).toBeNull();
});

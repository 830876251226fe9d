import { afterEach, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);

let cluster: RaftCluster;
afterEach(() => cluster.stopAll());

// A ReadIndex request is repeated after 250 ms. On a follower, it takes two round trips.
it.each([100, 200, 400])('every node can read if each frame takes %i ms', async (delayMs) => {
  const started = await startVirtualCluster({ partitions: 1 });
  cluster = started.cluster;
  await cluster.leader(p1);
  started.hub.route = () => [delayMs];
  for (const name of cluster.names) {
    const leader = await cluster.write(p1, name);
    const { commit } = cluster.member(leader).node.status(p1)!;
    const index = await cluster.until(cluster.member(name).node.readIndex(p1, 5_000));
    expect(index).toBeGreaterThanOrEqual(commit);
  }
});

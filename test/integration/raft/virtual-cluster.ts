import type { NodeName } from '@metad/foundation';
import { MemoryNetwork } from '@metad/raft/testing';
import { RaftCluster, type ClusterOptions } from './raft-cluster.js';
import { VirtualTime, type TestTime } from './test-time.js';

/**
 * Starts a cluster in virtual time. Tests use the returned hub to delay, drop or duplicate frames.
 */
export async function startVirtualCluster(
  options: Partial<ClusterOptions>,
  loopOf?: (self: NodeName, time: VirtualTime) => Pick<TestTime, 'clock' | 'turns'>,
): Promise<{ cluster: RaftCluster; hub: MemoryNetwork; time: VirtualTime }> {
  const time = new VirtualTime();
  const memoryNetwork = new MemoryNetwork(time.clock);
  const transport = (self: NodeName) => Promise.resolve(memoryNetwork.transport(self));
  const loops = loopOf === undefined ? {} : { loopOf: (self: NodeName) => loopOf(self, time) };
  const cluster = new RaftCluster({ transport, time, ...loops, ...options });
  await cluster.startAll();
  return { cluster, hub: memoryNetwork, time };
}

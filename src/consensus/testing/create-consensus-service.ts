import type { RaftNode } from '@metad/raft';
import { ConsensusService } from '../consensus.service.js';

/** Creates the consensus service of a node that has a replica of every partition. */
export function createConsensusService(node: RaftNode): ConsensusService {
  return new ConsensusService(
    node,
    { isLocal: () => true },
    {
      leaderOf: (partition) => node.leaderOf(partition),
      readIndex: (partition, timeoutMs) => node.readIndex(partition, timeoutMs),
      refreshLeaders: () => Promise.resolve(),
    },
  );
}

import type { PartitionId } from '@metad/foundation';
import type { Message, Replica } from '../../../core/index.js';
import type { RaftState } from '../../../core/state/raft-state.js';
import type { RaftEngine } from '../../../node/raft-engine.js';
import type { Partition } from '../../../node/partition/partition.js';
import type { RaftNode } from '../../../node/raft-node-port.js';

// These helpers are the only test support code that reads private Raft state. Scripted tests and
// the simulation's invariant checks use them to compare logs. The simulation also uses them to
// inject deliberate bugs into replicas.

/** Returns the private Raft state of a replica. */
export const getInternalRaftState = (replica: Replica): RaftState =>
  (replica as unknown as { readonly raft: RaftState }).raft;

const engineOf = (node: RaftNode): RaftEngine =>
  (node as unknown as { readonly engine: RaftEngine }).engine;

/** Returns the private `Partition` object of a Raft node, or null if the node has no replica. */
export const findPrivateRaftPartition = (node: RaftNode, id: PartitionId): Partition | null =>
  engineOf(node).partitions.get(id) ?? null;

/** Calls `observer` for each Raft message that a node queues for a peer. */
export function observeSentMessages(node: RaftNode, observer: (message: Message) => void): void {
  const { peers } = engineOf(node);
  const post = peers.post.bind(peers);
  peers.post = (partition, message) => {
    observer(message);
    post(partition, message);
  };
}

import type { LogIndex, PartitionId } from '@metad/foundation';
import type { Entry, NodeLog, RaftNode, SnapshotStore, Transport } from '@metad/raft';
import type { DiskIdentity } from '@metad/raft';
import type { PeerLog } from './log/peer-log.js';

/** The Raft node with the parts it was made of, for status, archive and shutdown. */
export abstract class OpenedRaft {
  abstract readonly node: RaftNode;
  abstract readonly log: NodeLog;
  abstract readonly snapshots: SnapshotStore;
  abstract readonly transport: Transport;
  abstract readonly disk: DiskIdentity;
  /** Committed entries from the archive; null when it does not hold `from`. */
  abstract readonly readArchived: (
    partition: PartitionId,
    from: LogIndex,
  ) => Promise<readonly Entry[] | null>;
  /** What this node never had, since a snapshot took its place. */
  abstract readonly peerLog: PeerLog;
  abstract close(): Promise<void>;
}

/** Injection token for the `RaftNode` of `OpenedRaft`. */
export const RAFT_NODE = Symbol('RaftNode');

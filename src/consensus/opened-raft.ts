import type { LogIndex, PartitionId } from '@metad/foundation';
import type { Entry, NodeLog, RaftNode, SnapshotStore, Transport } from '@metad/raft';
import type { DiskIdentity } from '@metad/raft';
import type { PeerLogReader } from './log/peer-log.js';

/**
 * The Raft node together with its log, snapshot store and transport, which status reports, replays
 * and shutdown need.
 */
export abstract class RaftNodeResources {
  abstract readonly node: RaftNode;
  abstract readonly log: NodeLog;
  abstract readonly snapshots: SnapshotStore;
  abstract readonly transport: Transport;
  abstract readonly disk: DiskIdentity;
  /**
   * Reads committed entries from the archive. Returns null if the archive lacks the entry at
   * `from`.
   */
  abstract readonly readArchived: (
    partition: PartitionId,
    from: LogIndex,
  ) => Promise<readonly Entry[] | null>;
  /** Fetches from other nodes the entries that this node skipped by installing a snapshot. */
  abstract readonly peerLog: PeerLogReader;
  abstract close(): Promise<void>;
}

/** Injection token for the `RaftNode` of `RaftNodeResources`. */
export const RAFT_NODE = Symbol('RaftNode');

import type { LogIndex, PartitionId } from '@metad/foundation';
import type {
  Entry,
  FrameHandler,
  LogEntryArchive,
  NodeWriteAheadLog,
  RaftNode,
  SnapshotStore,
  Transport,
} from '@metad/raft';
import type { DiskIdentity } from '@metad/raft';
import type { LogSource, PeerLogReader } from '../log/peer-log-reader.js';

/**
 * This process's Raft node together with its log, snapshot store and transport. Status reports, log
 * replays and shutdown access those parts directly.
 */
export abstract class RaftNodeResources {
  abstract readonly node: RaftNode;
  abstract readonly log: NodeWriteAheadLog;
  abstract readonly snapshots: SnapshotStore;
  abstract readonly transport: Transport;
  abstract readonly disk: DiskIdentity;
  /** The archive of compacted entries. It is empty if `METAD_ARCHIVE` is `off`. */
  abstract readonly archive: LogEntryArchive;
  /**
   * Reads committed entries from the archive. Returns null if the archive lacks the entry at
   * `from`.
   */
  abstract readonly readArchived: (
    partition: PartitionId,
    from: LogIndex,
  ) => Promise<readonly Entry[] | null>;
  /** Closes the readers of deleted archive files, which frees the disk space of those files. */
  abstract readonly closeDeletedArchiveFiles: () => Promise<void>;
  /** Fetches from other nodes the entries that this node skipped by installing a snapshot. */
  abstract readonly peerLog: PeerLogReader;
  /** Identifies this node's log in replies to peers. */
  abstract readonly source: () => LogSource;
  /** Returns true if a reply came from the peer's registered disk, in this node's incarnation. */
  abstract readonly isMemberSource: (peer: string, source: LogSource) => boolean;
  /** Sets the handler of the frames that are not for Raft. */
  abstract onServiceFrame(handler: FrameHandler): void;
  abstract close(): Promise<void>;
}

/** Injection token for this process's `RaftNode`. */
export const RAFT_NODE = Symbol('RaftNode');

/**
 * Multi-Raft: many Raft groups (partitions) in one process, sharing one write-ahead log and one
 * transport. `core` is the algorithm, `node` drives all replicas, `storage` persists them,
 * `transport` connects nodes, and `replay` speeds up startup.
 *
 * Invariants:
 * - A node acknowledges an entry or grants a vote only after it is durable.
 * - Every replica applies the committed entries in index order.
 * - A replica that may have lost acknowledged data does not campaign until it has recovered.
 */
export type { Entry, ConfState, SnapshotMeta, DesiredReplicaSet } from './core/index.js';
export {
  entryFromJson,
  entryPartToJson,
  entryToJson,
  requestWholeEntries,
} from './codec/entry-json.js';
export type { JsonEntriesReply, JsonEntry } from './codec/entry-json.js';
export type { StateMachine, StateSnapshot } from './node/state-machine-port.js';
export type { ProposalObserver, ProposalDropReason } from './node/state-machine-port.js';
export type { RaftNode, LeaderChange, PartitionStatus } from './node/raft-node-port.js';
export type { RetentionStatus } from './node/raft-node-port.js';
export type { NodeWriteAheadLog, LogStats } from './storage/log-port.js';
export { openNodeLog } from './storage/wal/open-node-log.js';
export { rejectLegacyDataDirectory } from './storage/wal/first-release.js';
export { UnknownLogFormat } from './storage/wal/recovery/segment-scan.js';
export { DirectoryError, readDirectoryIdentityFile } from './storage/disk/directory-stamp.js';
export { FileDiskIdentity } from './storage/disk/file-disk-identity.js';
export type { DiskIdentity, DiskIdsByNode } from './storage/identity-port.js';
export { toDirectoryError } from './storage/disk/directory-error.js';
export { acquireLockFile } from './storage/disk/lock-file.js';
export { LockedError, readWholeFile, writeFileAtomically } from './storage/file-system-port.js';
export type { FileSystem } from './storage/file-system-port.js';
export { FRAME_KIND } from './node/frame/round-frame.js';
export type { FrameHandler } from './transport/transport-port.js';
export { realFileSystem } from './storage/disk/real-file-system.js';
export type { SnapshotStore, StoredSnapshot } from './storage/snapshot-port.js';
export { verifyDirectory } from './storage/wal/inspect/verify-directory.js';
export type { DirectoryVerificationResult } from './storage/wal/inspect/verify-directory.js';
export { verifyArchive, verifySnapshots } from './storage/wal/inspect/verify-files.js';
export { readPartitionFromDisk } from './storage/wal/inspect/read-partition.js';
export type { StoredPartition } from './storage/wal/inspect/read-partition.js';
export { isUnusedDirectory } from './storage/wal/inspect/unused-directory.js';
export { dumpLog } from './storage/wal/inspect/dump-log.js';
export type { DumpedLogRecord } from './storage/wal/inspect/dump-log.js';
export { openSnapshotStore } from './storage/snapshots/file-snapshot-store.js';
export { snapshotFileName, parseSnapshotFileName } from './storage/snapshots/snapshot-file.js';
export { SnapshotCorruption } from './storage/snapshot-port.js';
export { openArchive } from './storage/archive/file-archive.js';
export { parseArchiveFileName } from './storage/archive/archive-file.js';
export { ArchiveGap, ArchiveCorruption } from './storage/archive-port.js';
export type { LogEntryArchive, ArchivedIndexRange } from './storage/archive-port.js';
export type {
  SenderMembershipCheckOptions,
  Transport,
  TransportStats,
} from './transport/transport-port.js';
export {
  joinCluster,
  decideClusterMembershipToJoin,
  selectNewestMemberList,
  NotAdmitted,
  Superseded,
} from './node/joining/join.js';
export type { LeaderPlacement } from './node/leadership/preferred-leaders.js';
export {
  formatIncarnation,
  parseIncarnation,
  supersedes,
} from './node/joining/incarnation-order.js';
export type { IncarnationLineage } from './node/joining/incarnation-order.js';
export type {
  InitialClusterConfig,
  JoinHandshake,
  ReportedMembership,
} from './node/joining/join.js';
export type { BackgroundLogReplayer, PartitionLogReplayTask } from './replay/replayer-port.js';
export { ReplayThread } from './replay/replay-thread.js';
export { serveLogReplayRequests } from './replay/serve-replays.js';
export { replayLog, ReplayGap } from './node/replay-log.js';
export { readEntries } from './node/retention/base-replay.js';
export { SLOWNESS_CAUSES, type Slowness } from './node/slowness/slowness.js';
export { createRaftNode } from './node/raft-driver.js';
export { NoLeaderError } from './node/raft-node-port.js';
export { DEFAULT_NODE_LIMITS } from './node/node-options.js';
export type { NodeLimits, RetentionOptions } from './node/node-options.js';
export { setImmediateScheduler } from './node/turns.js';
export type { EventLoopScheduler } from './node/turns.js';
export { NatsTransport } from './transport/nats-transport.js';
export type { NatsTransportOptions } from './transport/nats-transport.js';
export type { MinimalNatsConnection, NatsMessage } from './transport/nats-connection-port.js';

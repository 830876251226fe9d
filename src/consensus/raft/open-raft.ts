import { randomInt } from 'node:crypto';
import { freemem } from 'node:os';
import { createNatsSubjectBuilders, SYSTEM_PARTITION } from '@metad/contract';
import {
  asNodeName,
  seededRandom,
  type Clock,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import { CpuUsageMeter } from '../../limits/cpu-usage-meter.js';
import { processMemoryLimit } from '../../limits/memory/process-memory-meter.js';
import { youngGenerationGrowth } from '../../limits/memory/semi-space.js';
import { createNodeInboxPrefix } from '@metad/settings/broker/reply-subject-policy.js';
import { UnknownLevel } from '@metad/state-machine';
import {
  createRaftNode,
  FileDiskIdentity,
  setImmediateScheduler,
  openArchive,
  openNodeLog,
  openSnapshotStore,
  NatsTransport,
  realFileSystem,
  ReplayThread,
  type DiskIdsByNode,
  type FrameHandler,
  type NodeWriteAheadLog,
  type BackgroundLogReplayer,
  type SnapshotStore,
} from '@metad/raft';
import type { NatsConnection } from '@nats-io/transport-node';
import type { Configuration } from '@metad/settings/configuration.js';
import type { LocalNodeInfo } from '../../common/local-node-info.js';
import type { Logger } from '../../common/logger.js';
import { watchNodeSecretFile } from '../../common/node-secret-file.js';
import { createLeaderPlacementReader } from './leader-placement.js';
import type { MemoryPressureDetector } from '../../limits/memory/memory-pressure-detector.js';
import { ArchiveReader } from '../log/archive-reader.js';
import type { RaftNodeResources } from './raft-node-resources.js';
import type { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { rejectFoundingNearRestore } from '../joining/nearby-restore.js';
import { findServingNode } from '../joining/peer-handshake.js';
import { PeerLogReader, type LogSource } from '../log/peer-log-reader.js';
import type { PartitionStateMachines } from '../state/partition-state-machines.js';
import { isHolder } from '../replica-holders.js';

/**
 * Length of the pause after each 128 KiB of a snapshot is written. The pauses keep snapshot writing
 * from delaying commands.
 */
const SNAPSHOT_PAUSE_MS = 8;

/** With less free disk space, a starting node deletes expired archive files without a base. */
const STARTUP_FREE_BYTES_MIN = 256 * 1024 * 1024;

interface OpenRaftOptions {
  readonly configuration: Configuration;
  readonly connection: NatsConnection;
  readonly machines: PartitionStateMachines;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly peers: PeerAdminClient;
  readonly memory: Pick<MemoryPressureDetector, 'wasFull'>;
  readonly nodeInfo: Pick<LocalNodeInfo, 'state'>;
  /**
   * Called when the process must exit because the log has failed or was written by a newer binary.
   */
  readonly onFatal: (error: Error) => void;
}

/**
 * Locks and recovers the data directory and creates the Raft node. The node is not started, so it
 * does not vote yet.
 */
export async function openRaftNode(options: OpenRaftOptions): Promise<RaftNodeResources> {
  const { configuration, connection, machines, clock, logger, peers, onFatal } = options;
  const { dataDir: directory, cluster, node: self } = configuration;
  await rejectFoundingNearRestore(configuration, () => findServingNode(peers, cluster));
  const found = FileDiskIdentity.read(directory);
  const isArchiving = configuration.archive !== 'off';
  // With archiving off, the archive is opened only to delete the files of an earlier setting.
  const retention = configuration.archive === 'off' ? 0 : configuration.archive;
  const archive = openArchive({ directory, clock, retention });
  const pruneFiles = async (): Promise<void> => {
    const files = await archive.prune();
    if (files > 0)
      logger.info({ files }, 'deleted archive files that METAD_ARCHIVE does not retain');
  };
  const log = await openNodeLog({
    directory,
    clock,
    cluster,
    node: self,
    segmentBytes: configuration.segmentBytes,
    // Expired files are normally removed once a base snapshot covers them, but a node with a full
    // disk needs their space in order to start.
    freeSpace: async () => {
      if (!isArchiving || realFileSystem.freeBytes(directory) < STARTUP_FREE_BYTES_MIN) {
        await pruneFiles();
      }
    },
    ...(isArchiving && { archive }),
  });
  const report = log.report();
  logger.info({ ...report }, report.fresh ? 'empty log' : 'log recovered');
  const disk = found ?? (await FileDiskIdentity.create(directory, log.recovered().length > 0));
  if (disk.members !== null) machines.recordMembers(disk.members);
  const disks = (): DiskIdsByNode => machines.members?.disks ?? {};
  const members = () => Object.keys(disks()).map(asNodeName).sort();
  const snapshots = openSnapshotStore({ directory });
  for (const finding of snapshots.findings)
    logger.warn({ finding }, 'skipping a snapshot that cannot be used');
  const random = seededRandom(randomInt(0x7fff_ffff));
  const transport = new NatsTransport({
    connection,
    clock,
    random,
    self,
    cluster,
    subjects: createNatsSubjectBuilders(configuration.subjectPrefix),
    incarnation: () => machines.system.state()?.incarnation ?? '',
    disk: disk.own,
    isMember: (name, of) =>
      Object.hasOwn(disks(), name) && disks()[name] === of && !disk.forgotten.has(of),
    secrets: configuration.nodeSecrets,
    onFault: (fault) => logger.warn(fault),
    inbox: createNodeInboxPrefix(),
  });
  let serviceFrameHandler: FrameHandler | undefined;
  const node = createRaftNode({
    self,
    log,
    snapshots,
    transport,
    stateMachine: (partition) => machines.create(partition),
    replayer: replayerOf(options, log, snapshots),
    onReplayed: (partition, fault) => logReplay(logger, partition, fault),
    clock,
    random,
    turns: setImmediateScheduler,
    members,
    coreUse: coreUseOf(options),
    leaderPlacement: createLeaderPlacementReader(() => machines.system.state()),
    isStandby: isOutsideLeaderZones(options),
    avoidsSlowNode: configuration.avoidsSlowNode,
    isMemoryFull: () => options.memory.wasFull,
    isStarting: () => options.nodeInfo.state === 'starting',
    onSlownessChange: (slowness) => {
      if (slowness === null) logger.info('this node is no longer slow');
      else logger.warn({ ...slowness }, 'this node is much slower than its peers');
    },
    onProbation: (peer, ms) =>
      logger.warn(
        { peer, seconds: Math.round(ms / 1_000) },
        'a peer has failed repeatedly; giving it no leadership for a while',
      ),
    onFatal,
    onServiceFrame: (...request) => serviceFrameHandler?.(...request),
    onPartitionStopped: (partition, error) => handlePartitionStop(options, partition, error),
    onForgotten: (partitions, reason) =>
      logger.error(
        { partitions, reason },
        'log records were lost; this node will not vote in these partitions until it has caught up',
      ),
    retention: {
      archive: isArchiving ? archive : null,
      ...(typeof configuration.archive === 'number' && { archiveMs: configuration.archive }),
      replayMachine: (partition) => machines.createForReplay(partition),
      onError: (partition, err) =>
        logger.warn({ partition, err }, "failed to remove a partition's old history; retrying"),
    },
    limits: limitsOf(configuration),
  });
  const unfollow = watchNodeSecretFile(configuration, logger, (secrets) =>
    transport.useSecrets(secrets),
  );
  const close = async (): Promise<void> => {
    unfollow();
    await node.stop();
    await transport.close();
    await log.close();
  };
  const otherHolders = (partition: PartitionId) => {
    const state = machines.system.state();
    const others = members().filter((member) => member !== self);
    return state === null ? others : others.filter((other) => isHolder(state, partition, other));
  };
  const source = (): LogSource => ({
    disk: disk.own,
    incarnation: machines.system.state()?.incarnation ?? '',
  });
  const isMemberSource = (peer: string, given: LogSource): boolean =>
    given.disk === disks()[peer] && given.incarnation === source().incarnation;
  const peerLog = new PeerLogReader(peers, otherHolders, clock, isMemberSource);
  const reader = new ArchiveReader(archive);
  node.onPartitionDeleted((partition) => {
    machines.remove(partition);
    reader
      .close(partition)
      .catch((err: unknown) => logger.warn({ partition, err }, 'failed to close an archive file'));
  });
  const readArchived = (partition: PartitionId, from: LogIndex) => reader.read(partition, from);
  return {
    node,
    log,
    snapshots,
    transport,
    disk,
    archive,
    readArchived,
    closeDeletedArchiveFiles: () => reader.closeDeleted(),
    peerLog,
    source,
    isMemberSource,
    onServiceFrame: (handler) => void (serviceFrameHandler = handler),
    close,
  };
}

/**
 * Returns a function that measures this process's CPU use. By default one node leads all
 * partitions, and Raft spreads the leaders across nodes only when that node's CPU is busy. Returns
 * undefined if leaders are configured to be spread at all times.
 */
function coreUseOf({ configuration, clock }: OpenRaftOptions): (() => number) | undefined {
  if (configuration.leaders === 'apart') return undefined;
  const use = new CpuUsageMeter(clock);
  return () => use.read();
}

function isOutsideLeaderZones({ configuration, logger }: OpenRaftOptions): boolean {
  const { zone, leaderZones } = configuration;
  if (leaderZones === null || (zone !== null && leaderZones.includes(zone))) return false;
  const message = 'this node is outside METAD_LEADER_ZONES, and leads only if no node in them can';
  logger[zone === null ? 'warn' : 'info']({ zone, leaderZones }, message);
  return true;
}

/**
 * Creates the worker thread that replays Raft logs at startup. The thread loads only metad's
 * built-in code, so it is not used if the application defines TypeScript kinds (record types).
 */
function replayerOf(
  { configuration, machines }: OpenRaftOptions,
  log: NodeWriteAheadLog,
  snapshots: SnapshotStore,
): BackgroundLogReplayer {
  const isOwn = Object.keys(machines.program.fingerprint).length === 0;
  const bytesMax = configuration.memoryMax ?? processMemoryLimit();
  return new ReplayThread({
    directory: configuration.dataDir,
    log,
    snapshots,
    entriesMin: configuration.replayEntries,
    program: new URL('../log/replay-program.js', import.meta.url),
    takes: (partition) => isOwn && partition !== SYSTEM_PARTITION,
    room: () =>
      Math.min(bytesMax - process.memoryUsage.rss(), freemem()) - youngGenerationGrowth(bytesMax),
  });
}

function logReplay(logger: Logger, partition: PartitionId, err: unknown): void {
  if (err === null) logger.debug({ partition }, "replayed a partition's log in the worker thread");
  else
    logger.warn(
      { partition, err },
      "failed to replay a partition's log in the worker thread; replaying it in the main thread",
    );
}

const limitsOf = (configuration: Configuration) => ({
  heartbeatMs: configuration.heartbeatMs,
  electionMs: configuration.electionMs,
  snapshotEntries: configuration.snapshotEntries,
  snapshotPauseMs: SNAPSHOT_PAUSE_MS,
  trailingEntries: Math.floor(configuration.snapshotEntries / 2),
  inFlightPerPartitionMax: configuration.limits.inFlightPerPartitionMax,
  inFlightPerNodeMax: configuration.limits.inFlightPerNodeMax,
});

/**
 * Logs that a partition has stopped after an error. Other partitions keep running. The whole node
 * stops only if its binary is too old for the cluster's feature level.
 */
function handlePartitionStop(
  { logger, onFatal }: OpenRaftOptions,
  partition: PartitionId,
  error: Error,
): void {
  logger.error(
    { partition, err: error },
    "this node's replica of a partition stopped after an error",
  );
  if (error instanceof UnknownLevel) onFatal(error);
}

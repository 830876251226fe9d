import { randomInt } from 'node:crypto';
import { freemem } from 'node:os';
import { subjectsUnder } from '@metad/contract';
import {
  nodeName,
  seededRandom,
  type Clock,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import { CoreUse } from '../limits/core-use.js';
import { memoryMax } from '../limits/memory/process-memory.js';
import { newNodeInbox } from '../transport/nats/inboxes.js';
import { UnknownLevel } from '@metad/state-machine';
import {
  createRaftNode,
  FileIdentity,
  immediateTurns,
  openArchive,
  openNodeLog,
  openSnapshotStore,
  NatsTransport,
  ReplayThread,
  type Archive,
  type Disks,
  type NodeLog,
  type Replayer,
  type SnapshotStore,
} from '@metad/raft';
import type { NatsConnection } from '@nats-io/transport-node';
import type { Configuration } from '../config/configuration.js';
import type { Logger } from '../common/logger.js';
import { followNodeSecret } from '../common/followed-secret.js';
import { ArchiveReader } from './log/archive-reader.js';
import type { OpenedRaft } from './opened-raft.js';
import type { PeerAdmin } from './membership/peer-admin.js';
import { PeerLog } from './log/peer-log.js';
import type { PartitionMachines } from './partition-machines.js';
import { SYSTEM_PARTITION } from './system-partition.js';

/** A chunk of 128 KiB in 8 ms: nobody waits for a snapshot, and everybody for commands. */
const SNAPSHOT_PAUSE_MS = 8;

interface RaftSurroundings {
  readonly configuration: Configuration;
  readonly connection: NatsConnection;
  readonly machines: PartitionMachines;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly peers: PeerAdmin;
  /** The log failed, or a newer program wrote it: the process must end. */
  readonly onFatal: (error: Error) => void;
}

/** Locks and recovers the data directory and makes the Raft node over it. Nothing votes yet. */
export async function openRaft(surroundings: RaftSurroundings): Promise<OpenedRaft> {
  const { configuration, connection, machines, clock, logger, peers, onFatal } = surroundings;
  const { dataDir: directory, cluster, node: self } = configuration;
  const found = FileIdentity.read(directory);
  const archive = openNodeArchive(configuration, clock);
  const log = await openNodeLog({
    directory,
    clock,
    cluster,
    node: self,
    ...(archive !== null && { archive }),
  });
  const report = log.report();
  logger.info({ ...report }, report.fresh ? 'empty log' : 'log recovered');
  const disk = found ?? (await FileIdentity.make(directory, log.recovered().length > 0));
  if (disk.members !== null) machines.hear(disk.members);
  const disks = (): Disks => machines.members?.disks ?? {};
  const members = () => Object.keys(disks()).map(nodeName).sort();
  const snapshots = openSnapshotStore({ directory });
  for (const finding of snapshots.findings) logger.warn({ finding }, 'snapshot not usable');
  const random = seededRandom(randomInt(0x7fff_ffff));
  const transport = new NatsTransport({
    connection,
    clock,
    random,
    self,
    cluster,
    subjects: subjectsUnder(configuration.subjectPrefix),
    incarnation: () => machines.system.state()?.incarnation ?? '',
    disk: disk.own,
    isMember: (name, of) =>
      Object.hasOwn(disks(), name) && disks()[name] === of && !disk.forgotten.has(of),
    secrets: configuration.nodeSecrets,
    onFault: (fault) => logger.warn(fault),
    inbox: newNodeInbox(),
  });
  const node = createRaftNode({
    self,
    log,
    snapshots,
    transport,
    stateMachine: (partition) => machines.create(partition),
    replayer: replayerOf(surroundings, log, snapshots),
    onReplayed: (partition, fault) => logReplay(logger, partition, fault),
    clock,
    random,
    turns: immediateTurns,
    members,
    coreUse: coreUseOf(surroundings),
    onFatal,
    onPartitionStopped: (partition, error) => hearStop(surroundings, partition, error),
    onForgotten: (partitions, reason) =>
      logger.error(
        { partitions, reason },
        'records are lost: no vote here until they are refilled',
      ),
    limits: limitsOf(configuration),
  });
  const unfollow = followNodeSecret(configuration, logger, (secrets) =>
    transport.useSecrets(secrets),
  );
  const close = async (): Promise<void> => {
    unfollow();
    await node.stop();
    await transport.close();
    await log.close();
  };
  const others = () => members().filter((member) => member !== self);
  const peerLog = new PeerLog(peers, others, clock);
  const reader = archive === null ? null : new ArchiveReader(archive);
  const readArchived = async (partition: PartitionId, from: LogIndex) =>
    reader === null ? null : reader.read(partition, from);
  return { node, log, snapshots, transport, disk, readArchived, peerLog, close };
}

/** Nothing where leaderships are to be spread for good. */
function coreUseOf({ configuration, clock }: RaftSurroundings): (() => number) | undefined {
  if (configuration.leaders === 'apart') return undefined;
  const use = new CoreUse(clock);
  return () => use.read();
}

/** The worker loads the built-in rules only, not those that an application brings. */
function replayerOf(
  { configuration, machines }: RaftSurroundings,
  log: NodeLog,
  snapshots: SnapshotStore,
): Replayer {
  const isOwn = Object.keys(machines.program.fingerprint).length === 0;
  const bytesMax = configuration.memoryMax ?? memoryMax();
  return new ReplayThread({
    directory: configuration.dataDir,
    log,
    snapshots,
    entriesMin: configuration.replayEntries,
    program: new URL('./log/replay-program.js', import.meta.url),
    takes: (partition) => isOwn && partition !== SYSTEM_PARTITION,
    room: () => Math.min(bytesMax - process.memoryUsage.rss(), freemem()),
  });
}

function logReplay(logger: Logger, partition: PartitionId, err: unknown): void {
  if (err === null) logger.debug({ partition }, 'replayed by a second thread');
  else logger.warn({ partition, err }, 'not replayed by a second thread: it is done here');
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

/** The others go on, unless this program is too old for all of them. */
function hearStop(
  { logger, onFatal }: RaftSurroundings,
  partition: PartitionId,
  error: Error,
): void {
  logger.error({ partition, err: error }, 'a partition stopped on this node');
  if (error instanceof UnknownLevel) onFatal(error);
}

/** Null where the node keeps none: then a rebuild can only begin at a snapshot. */
function openNodeArchive(
  { archive, dataDir: directory }: Configuration,
  clock: Clock,
): Archive | null {
  return archive === 'off' ? null : openArchive({ directory, clock, retention: archive });
}

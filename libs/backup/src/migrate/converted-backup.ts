import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { formatIsoTime } from '@metad/eventsourcing';
import {
  asLogIndex,
  asLogTime,
  asPartitionId,
  asRaftTerm,
  type Clock,
  type PartitionId,
} from '@metad/foundation';
import type { CompiledInKinds } from '@metad/kinds/typescript';
import type { Entry, SnapshotMeta } from '@metad/raft';
import {
  encodeJsonLogEntry,
  FEATURE_LEVELS,
  PartitionStateMachine,
  type CarriedRecord,
} from '@metad/state-machine';
import { BackupFolder } from '../create/backup-folder.js';
import { BACKUP_FOLDERS, type BackupManifest } from '../manifest.js';
import { writeArchiveFiles } from '../restore/replayed-partition.js';
import { convertEntry, convertRecord } from './convert.js';
import type { FirstReleaseSource, SourcePartition, SourceState } from './source/index.js';

/** Converted entries are written to the archive in batches of about this many bytes. */
const batchBytes = 256 * 1024;
const batchEntriesMax = 1_000;

export interface ConversionOptions {
  readonly clock: Clock;
  readonly program: CompiledInKinds;
  readonly onEntries: (count: number) => void;
}

/**
 * Writes the logs of release 0.1 into `directory` as a backup in today's format. Partitions
 * are converted in turn, so only the state of one partition is in memory.
 */
export async function writeConvertedBackup(
  source: FirstReleaseSource,
  directory: string,
  options: ConversionOptions,
): Promise<BackupManifest> {
  const { clock } = options;
  const { name: cluster, clusterId, incarnation } = source.cluster;
  const featureLevel = FEATURE_LEVELS.length;
  const identity = { cluster, clusterId, incarnation, featureLevel, program: '12c62f1d' };
  const folder = await BackupFolder.open({ directory, clock }, identity);
  try {
    const now = Math.floor(clock.now());
    let firstEntryAt = now;
    let newestSnapshotAt = 0;
    for (const partition of source.partitions) {
      const beganAt = await convertPartition(partition, folder, options);
      if (partition.snapshotIndex > 0) newestSnapshotAt = Math.max(newestSnapshotAt, beganAt);
      else firstEntryAt = Math.min(firstEntryAt, beganAt);
    }
    // Later backups take the time of partition 0's first entry as the earliest time to which they
    // can restore. Every partition must be known from that time on.
    const beganAt = Math.min(now, newestSnapshotAt || firstEntryAt);
    await writeSystemPartition(source, folder, beganAt, options);
    const times = { from: formatIsoTime(beganAt), until: formatIsoTime(now) };
    const partitions = [{ partition: 0, lastIndex: 1 }, ...source.partitions].map(
      ({ partition, lastIndex }) => ({ partition, last: lastIndex, ...times }),
    );
    const paths = BACKUP_FOLDERS.flatMap((name) =>
      readdirSync(join(directory, name)).map((file) => `${name}/${file}`),
    );
    const files = folder.describeFiles(paths);
    const manifest: BackupManifest = {
      format: 1,
      ...identity,
      madeAt: times.until,
      partitions,
      files,
    };
    await folder.publish(manifest);
    return manifest;
  } finally {
    folder.close();
  }
}

/** Returns the log time at which the partition's history begins, or Infinity if it has none. */
async function convertPartition(
  source: SourcePartition,
  folder: BackupFolder,
  options: ConversionOptions,
): Promise<number> {
  const partition = asPartitionId(source.partition);
  const { state, entries } = await source.replay();
  let beganAt = Infinity;
  if (source.snapshotIndex > 0) {
    beganAt = state.time;
    await convertSnapshot(partition, state, folder, options);
  }
  async function* batches(): AsyncGenerator<readonly Entry[]> {
    let batch: Entry[] = [];
    let bytes = 0;
    for await (const entry of entries) {
      if (entry.time > 0) beganAt = Math.min(beganAt, entry.time);
      const converted = convertEntry(entry);
      batch.push(converted);
      bytes += converted.data.length;
      if (bytes < batchBytes && batch.length < batchEntriesMax) continue;
      yield batch;
      batch = [];
      bytes = 0;
    }
    if (batch.length > 0) yield batch;
  }
  await writeArchiveFiles(folder.archive, partition, batches(), (batch) =>
    options.onEntries(batch.length),
  );
  return beganAt;
}

/** Raft configuration of a snapshot from which history is replayed, but no replica is started. */
const NO_MEMBERS: SnapshotMeta['conf'] = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

async function convertSnapshot(
  partition: PartitionId,
  state: SourceState,
  folder: BackupFolder,
  { program: { registry } }: ConversionOptions,
): Promise<void> {
  function* records(): Generator<CarriedRecord> {
    for (const record of state.records()) yield convertRecord(record);
  }
  const { index, term, time, horizon } = state;
  const commands = state.rememberedCommands();
  const machine = new PartitionStateMachine({ partition, registry, sink: () => undefined });
  await machine.restoreCarried({ index, term, time, horizon, records: records(), commands });
  const meta = { index: asLogIndex(index), term: asRaftTerm(term), conf: NO_MEMBERS };
  const image = machine.capture();
  await folder.snapshots.write(partition, meta, image.chunks());
  image.release();
}

/** Writes a partition 0 that only creates the cluster. The restore adds the members. */
async function writeSystemPartition(
  { cluster: { clusterId, incarnation }, partitions }: FirstReleaseSource,
  folder: BackupFolder,
  time: number,
  { program }: ConversionOptions,
): Promise<void> {
  const level = FEATURE_LEVELS.length;
  const stamp = { time: asLogTime(time), monotonic: 0, level };
  const data = encodeJsonLogEntry('system', stamp, {
    type: 'InitCluster',
    clusterId,
    incarnation,
    began: { disks: {}, partitions: partitions.length },
    featureLevel: level,
    rules: program.fingerprint,
  });
  async function* log(): AsyncGenerator<readonly Entry[]> {
    yield [{ index: asLogIndex(1), term: asRaftTerm(1), kind: 'command', data, change: null }];
  }
  await folder.archive.write(asPartitionId(0), log());
}

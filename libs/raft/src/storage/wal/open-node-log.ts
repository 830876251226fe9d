/**
 * Opens the write-ahead log of a node: locks the data directory, checks its owner, replays the
 * segments and assembles a `FileNodeLog`. `format/record.ts` describes the file format.
 *
 * Invariants:
 * - Directories are durable before any record is written in them.
 * - The stamp file is written after the first segment, so a stamp without a log means that the log
 *   was lost.
 * - Every opening continues in a new segment, after syncing the recovered data.
 */
import { randomInt } from 'node:crypto';
import { dirname } from 'node:path';
import type { Clock, PartitionId } from '@metad/foundation';
import {
  checkDirectoryOwner,
  missingLogError,
  missingStampError,
  readDirectoryStamp,
  STAMP_FORMAT_VERSION,
  writeDirectoryStamp,
  type DirectoryOwner,
  type DirectoryStamp,
} from '../disk/directory-stamp.js';
import { toDirectoryError } from '../disk/directory-error.js';
import { realFileSystem } from '../disk/real-file-system.js';
import type { Archive } from '../archive-port.js';
import type { FileSystem } from '../file-system-port.js';
import type { NodeLog } from '../log-port.js';
import { BatchWriter, type SegmentPosition } from './write/batch-writer.js';
import { DiskSpaceMonitor, type DiskLimits } from './disk-space-monitor.js';
import { FileNodeLog } from './file-node-log.js';
import { rejectFirstReleaseDirectory } from './first-release.js';
import { PeerDurabilityMarkStore } from './peer-durability-mark-store.js';
import { DurabilityMarks, newLogSessionId } from './log-marks.js';
import { PartitionLog } from './partition/partition-log.js';
import { RecordEncoder } from './write/record-encoder.js';
import { RecordReader } from './record-reader.js';
import { replayLogSegments, type ReplayResult } from './recovery/replay.js';
import type { ReplayedPartition } from './recovery/replayed-partition.js';
import { SegmentCleaner } from './segment-cleaner.js';
import { SegmentUsageTracker } from './partition/segment-usage-tracker.js';
import { isBlankSegment, listSegments, segmentFileName, SegmentFiles } from './segments.js';
import { FsyncStrategy, type SyncMode } from './write/fsync-strategy.js';
import { EntryCacheBudget } from './partition/entry-cache-budget.js';

export interface NodeLogOptions extends DirectoryOwner {
  /** The node's data directory; the log lives in `log/` below it. */
  readonly directory: string;
  readonly clock: Clock;
  readonly fileSystem?: FileSystem;
  /** Size of each segment file in bytes. The default is 64 MiB. */
  readonly segmentBytes?: number;
  /** Bytes of recent entries kept in memory, all partitions together. Default 2 MiB. */
  readonly tailBytesMax?: number;
  readonly syncMode?: SyncMode;
  /** Receives committed entries before compaction. Without an archive they are discarded. */
  readonly archive?: Archive;
  /** Limits for reporting `storageFull`. The default is 256 MiB of free space and any log size. */
  readonly disk?: Partial<DiskLimits>;
}

/** The subdirectories of a data directory. */
const DATA_FOLDERS = ['log', 'snapshots', 'archive'];
const SEGMENT_BYTES = 64 * 1024 * 1024;
const TAIL_BYTES_MAX = 2 * 1024 * 1024;
const FREE_BYTES_MIN = 256 * 1024 * 1024;

/**
 * Locks the data directory, checks its owner, recovers the log and opens it for writing. Throws
 * `LockedError`, `DirectoryError` or `UnknownLogFormat` before any record is modified.
 */
export async function openNodeLog(options: NodeLogOptions): Promise<NodeLog> {
  try {
    const fileSystem = options.fileSystem ?? realFileSystem;
    fileSystem.ensureDirectory(options.directory);
    rejectFirstReleaseDirectory(options.directory, fileSystem);
    return await openOrReleaseLock(fileSystem.lock(options.directory), options, fileSystem);
  } catch (fault) {
    throw toDirectoryError(fault, options.directory);
  }
}

async function openOrReleaseLock(
  release: () => void,
  options: NodeLogOptions,
  fileSystem: FileSystem,
): Promise<NodeLog> {
  try {
    return await openLocked(options, fileSystem, release);
  } catch (fault) {
    release();
    throw fault;
  }
}

async function openLocked(
  options: NodeLogOptions,
  fileSystem: FileSystem,
  release: () => void,
): Promise<NodeLog> {
  const directory = `${options.directory}/log`;
  const sequences = listSegments(fileSystem, directory);
  const { stamp, isNew, repaired } = await claimDirectory(options, fileSystem, sequences);
  const use = new SegmentUsageTracker();
  const budget = new EntryCacheBudget(options.tailBytesMax ?? TAIL_BYTES_MAX);
  const segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
  const segments = new SegmentFiles(fileSystem, directory, segmentBytes, stamp.salt);
  const reader = new RecordReader(segments);
  const found = new Map<PartitionId, ReplayedPartition>();
  const make = (partition: PartitionId): PartitionLog =>
    new PartitionLog(partition, reader, budget, use);
  const result = replayLogSegments(found, fileSystem, directory, stamp.salt, make);
  for (const name of fileSystem.list(directory)) {
    if (name.endsWith('.tmp')) fileSystem.remove(`${directory}/${name}`);
  }
  const durable = await applyRecoveryResult(result, segments, fileSystem, directory);
  const life = newLogSessionId();
  const pace = new FsyncStrategy(options.syncMode ?? 'adaptive');
  const writer = new BatchWriter(segments, options.clock, pace, durable, result.lastBatch, life);
  const encoder = new RecordEncoder(writer);
  const lost = result.unattributed || result.past.forgiven.length > 0;
  const { logs, unattributed } = finishRecovery(found.values(), lost, encoder);
  const cleaner = new SegmentCleaner(segments, use, writer, encoder, reader, logs);
  segments.neededFrom = result.neededFrom || durable.segment + 1;
  await segments.prepare(durable.segment + 1);
  if (isNew || repaired) await writeDirectoryStamp(fileSystem, options.directory, stamp);
  if (result.segments.length > 0) {
    await writer.confirm();
    truncateLastSegment(result, segments);
  }
  const limits = { logBytesMax: 0, freeBytesMin: FREE_BYTES_MIN, ...options.disk };
  const logBytes = (): number => segments.bytesOnDisk;
  const disk = new DiskSpaceMonitor(fileSystem, directory, options.clock, limits, logBytes);
  const report = {
    fresh: isNew,
    segments: result.segments.length,
    records: result.records,
    cutBytes: result.cutBytes,
    unattributed,
    findings: repaired
      ? ['a damaged copy of the stamp was rewritten', ...result.findings]
      : result.findings,
  };
  return new FileNodeLog({
    segments,
    use,
    budget,
    reader,
    writer,
    encoder,
    cleaner,
    pace,
    logs,
    report,
    marks: new DurabilityMarks(stamp.salt, life, result.past),
    kept: new PeerDurabilityMarkStore(fileSystem, options.directory),
    disk,
    clock: options.clock,
    archive: options.archive ?? null,
    release,
  });
}

/**
 * Finishes the recovery of each partition and returns the partition logs. Newly found damage is
 * recorded in the first batch.
 */
function finishRecovery(
  found: Iterable<ReplayedPartition>,
  lost: boolean,
  encoder: RecordEncoder,
): { logs: Map<PartitionId, PartitionLog>; unattributed: boolean } {
  const logs = new Map<PartitionId, PartitionLog>();
  let unattributed = lost;
  for (const replayed of found) {
    const { log } = replayed;
    const damaged = replayed.finish();
    if (replayed.lacksStateRecord) {
      // Drop a partition whose state record is lost. It is created again later, with a membership
      // supplied by the caller, and starts as corrupt.
      unattributed = true;
      continue;
    }
    if (damaged) encoder.writeStateRecord(log, true);
    logs.set(log.partition, log);
  }
  return { logs, unattributed };
}

interface StampCheck {
  readonly stamp: DirectoryStamp;
  /** True if the directory is unused. Its stamp file must be written after the first segment. */
  readonly isNew: boolean;
  /** True if a copy of the stamp file is missing or damaged and must be rewritten. */
  readonly repaired: boolean;
}

/** Checks the directory's stamp file, or creates a new stamp if the directory is unused. */
async function claimDirectory(
  options: NodeLogOptions,
  fileSystem: FileSystem,
  sequences: readonly number[],
): Promise<StampCheck> {
  const { directory, cluster, node } = options;
  const found = readDirectoryStamp(fileSystem, directory);
  if (found.stamp !== null) {
    checkDirectoryOwner(found.stamp, options, directory);
    if (sequences.length === 0) throw missingLogError(found.stamp, directory);
    const repaired = found.present < 2 || found.damaged > 0;
    return { stamp: found.stamp, isNew: false, repaired };
  }
  const log = `${directory}/log`;
  if (sequences.some((one) => !isBlankSegment(fileSystem, log, one))) {
    throw missingStampError(found, directory);
  }
  const stamp = { format: STAMP_FORMAT_VERSION, cluster, node, salt: randomInt(0x1_0000_0000) };
  await createDurableDirectories(fileSystem, directory);
  return { stamp, isNew: true, repaired: false };
}

/** Error codes from syncing a directory which imply that this process cannot have modified it. */
const UNWRITABLE_DIRECTORY_CODES = new Set(['EACCES', 'EPERM', 'EROFS', 'EINVAL']);

/**
 * Creates the data directory's subdirectories and syncs its ancestors up to the root, because a
 * synced file is lost if its directory's entry was not synced. The subdirectories become durable
 * when the stamp file is written afterwards, so a directory with both stamp copies is complete.
 */
async function createDurableDirectories(fileSystem: FileSystem, directory: string): Promise<void> {
  for (const folder of DATA_FOLDERS) fileSystem.ensureDirectory(`${directory}/${folder}`);
  for (let path = directory; path !== dirname(path);) {
    path = dirname(path);
    await fileSystem.syncDirectory(path).catch((fault: NodeJS.ErrnoException) => {
      if (!UNWRITABLE_DIRECTORY_CODES.has(fault.code ?? '')) throw fault;
    });
  }
}

/**
 * Applies the result of recovery to the segment files: deletes leftover files and syncs the
 * recovered data, because the next batch will declare it durable. Returns the end of the log.
 */
async function applyRecoveryResult(
  result: ReplayResult,
  segments: SegmentFiles,
  fileSystem: FileSystem,
  directory: string,
): Promise<SegmentPosition> {
  // Remove the newest first and sync each removal, because a gap would look like a lost segment. In
  // an empty log, segment 1 stays until it is replaced, because a directory with a stamp file must
  // always have a segment.
  const first = result.segments.length > 0 ? null : 1;
  for (const sequence of [...result.leftovers].reverse()) {
    if (sequence === first) continue;
    fileSystem.remove(`${directory}/${segmentFileName(sequence)}`);
    await fileSystem.syncDirectory(directory);
  }
  for (const { sequence, end } of result.segments) {
    const file = fileSystem.open(`${directory}/${segmentFileName(sequence)}`, 'write');
    const segment = { sequence, file, end };
    segments.adopt(segment);
    if (sequence === result.segments.at(-1)?.sequence) await file.sync();
  }
  const newest = result.segments.at(-1);
  return newest === undefined
    ? { segment: 0, offset: 0 }
    : { segment: newest.sequence, offset: newest.end };
}

/** Truncates the last recovered segment to free its unused space. */
function truncateLastSegment(result: ReplayResult, segments: SegmentFiles): void {
  const newest = result.segments.at(-1);
  if (newest === undefined) return;
  const { file } = segments.get(newest.sequence);
  if (file.size() > newest.end) file.truncate(newest.end);
}

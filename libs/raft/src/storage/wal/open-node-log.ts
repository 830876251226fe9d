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
  missingIdentityFileError,
  readDirectoryIdentityFile,
  DATA_DIRECTORY_FORMAT_VERSION,
  writeDirectoryIdentityFile,
  type DataDirectoryOwner,
  type DataDirectoryIdentityFile,
} from '../disk/directory-stamp.js';
import { toDirectoryError } from '../disk/directory-error.js';
import { realFileSystem } from '../disk/real-file-system.js';
import type { LogEntryArchive } from '../archive-port.js';
import type { FileSystem } from '../file-system-port.js';
import type { NodeWriteAheadLog } from '../log-port.js';
import { BatchWriter, type SegmentPosition } from './write/batch-writer.js';
import { DiskSpaceMonitor, type DiskLimits } from './disk-space-monitor.js';
import { FileNodeLog } from './file-node-log.js';
import { rejectLegacyDataDirectory } from './first-release.js';
import { PeerDurabilityMarkStore } from './peer-durability-mark-store.js';
import { DiskRollbackDetector, newLogSessionId } from './disk-rollback-detector.js';
import { PartitionLog } from './partition/partition-log.js';
import { RecordEncoder } from './write/record-encoder.js';
import { readPurgedSessions, writePurgedSessions } from './purged-sessions-file.js';
import { RecordReader } from './record-reader.js';
import { replayLogSegments, type LogReplayResult } from './recovery/log-replayer.js';
import type { PartitionLogRebuilder } from './recovery/partition-log-rebuilder.js';
import { SegmentCleaner } from './segment-cleaner.js';
import { SegmentUsageTracker } from './partition/segment-usage-tracker.js';
import { isBlankSegment, listSegments, segmentFileName, Segments } from './segments.js';
import { FsyncStrategy, type FsyncMode } from './write/fsync-strategy.js';
import { EntryCacheBudget } from './partition/entry-cache-budget.js';

export interface NodeLogOptions extends DataDirectoryOwner {
  /** The node's data directory. The log is stored in its `log/` subdirectory. */
  readonly directory: string;
  readonly clock: Clock;
  readonly fileSystem?: FileSystem;
  /** Size of each segment file in bytes. The default is 64 MiB. */
  readonly segmentBytes?: number;
  /**
   * Maximum total size in bytes of the recent entries that are cached in memory for all partitions.
   * The default is 2 MiB.
   */
  readonly tailBytesMax?: number;
  readonly syncMode?: FsyncMode;
  /**
   * The archive to which committed entries are copied before compaction removes them from the log.
   * If omitted, compacted entries are discarded.
   */
  readonly archive?: LogEntryArchive;
  /**
   * Frees disk space. It is called when the directory is locked and known to belong to this node,
   * before the log allocates a segment.
   */
  readonly freeSpace?: () => Promise<unknown>;
  /**
   * The limits at which the log reports that storage is full. By default, 256 MiB of disk space
   * must stay free and the log size is unlimited.
   */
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
export async function openNodeLog(options: NodeLogOptions): Promise<NodeWriteAheadLog> {
  try {
    const fileSystem = options.fileSystem ?? realFileSystem;
    fileSystem.ensureDirectory(options.directory);
    rejectLegacyDataDirectory(options.directory, fileSystem);
    return await openOrReleaseLock(fileSystem.lock(options.directory), options, fileSystem);
  } catch (fault) {
    throw toDirectoryError(fault, options.directory);
  }
}

async function openOrReleaseLock(
  release: () => void,
  options: NodeLogOptions,
  fileSystem: FileSystem,
): Promise<NodeWriteAheadLog> {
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
): Promise<NodeWriteAheadLog> {
  const directory = `${options.directory}/log`;
  const sequences = listSegments(fileSystem, directory);
  const { stamp, isNew, repaired } = await claimDirectory(options, fileSystem, sequences);
  if (!isNew) await options.freeSpace?.();
  const segmentUsage = new SegmentUsageTracker();
  const budget = new EntryCacheBudget(options.tailBytesMax ?? TAIL_BYTES_MAX);
  const segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
  const segments = new Segments(fileSystem, directory, segmentBytes, stamp.salt);
  const reader = new RecordReader(segments);
  const found = new Map<PartitionId, PartitionLogRebuilder>();
  const make = (partition: PartitionId): PartitionLog =>
    new PartitionLog(partition, reader, budget, segmentUsage);
  const result = replayLogSegments(found, fileSystem, directory, stamp.salt, make);
  for (const name of fileSystem.list(directory)) {
    if (name.endsWith('.tmp')) fileSystem.remove(`${directory}/${name}`);
  }
  const durable = await applyRecoveryResult(result, segments, fileSystem, directory);
  const life = newLogSessionId();
  const fsyncStrategy = new FsyncStrategy(options.syncMode ?? 'adaptive');
  const writer = new BatchWriter(
    segments,
    options.clock,
    fsyncStrategy,
    durable,
    result.lastBatch,
    life,
  );
  const encoder = new RecordEncoder(writer);
  const lost = result.unattributed || result.past.forgiven.length > 0;
  const { logs, unattributed } = finishRecovery(found.values(), lost, encoder);
  const purged = readPurgedSessions(fileSystem, options.directory);
  const marks = new DiskRollbackDetector(stamp.salt, life, result.past, purged);
  const limits = { logBytesMax: 0, freeBytesMin: FREE_BYTES_MIN, ...options.disk };
  const disk = new DiskSpaceMonitor(fileSystem, segments, writer, options.clock, limits);
  const cleaner = new SegmentCleaner(segments, segmentUsage, writer, encoder, reader, logs, {
    clock: options.clock,
    disk,
    saveSessions: () =>
      writePurgedSessions(
        fileSystem,
        options.directory,
        marks.sessionsThrough(writer.durableBatch),
      ),
  });
  segments.neededFrom = result.neededFrom || durable.segment + 1;
  await segments.prepare(durable.segment + 1);
  if (isNew || repaired) await writeDirectoryIdentityFile(fileSystem, options.directory, stamp);
  if (result.segments.length > 0) {
    await writer.confirm();
    truncateLastSegment(result, segments);
  }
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
    use: segmentUsage,
    budget,
    reader,
    writer,
    encoder,
    cleaner,
    pace: fsyncStrategy,
    logs,
    report,
    marks,
    kept: new PeerDurabilityMarkStore(fileSystem, options.directory),
    disk,
    clock: options.clock,
    archive: options.archive ?? null,
    release,
  });
}

/**
 * Finishes the recovery of each partition and returns the partition logs. If a partition is newly
 * found to be damaged, that fact is queued for the next log write.
 */
function finishRecovery(
  found: Iterable<PartitionLogRebuilder>,
  lost: boolean,
  encoder: RecordEncoder,
): { logs: Map<PartitionId, PartitionLog>; unattributed: boolean } {
  const logs = new Map<PartitionId, PartitionLog>();
  let unattributed = lost;
  for (const replayed of found) {
    const { log } = replayed;
    const damaged = replayed.finish();
    if (replayed.lacksStateRecord) {
      // Discard a partition whose metadata record is lost, because its Raft members are then
      // unknown. The caller creates the partition again later and supplies the members. The new
      // partition is marked as corrupt.
      unattributed = true;
      continue;
    }
    if (damaged) encoder.writeStateRecord(log, true);
    logs.set(log.partition, log);
  }
  return { logs, unattributed };
}

interface StampCheck {
  readonly stamp: DataDirectoryIdentityFile;
  /**
   * True if the data directory has never been used. The caller must then create the first log
   * segment before it writes `metad.stamp`.
   */
  readonly isNew: boolean;
  /**
   * True if one of the two copies of `metad.stamp`, the file that names the directory's owner, is
   * missing or damaged and must be rewritten.
   */
  readonly repaired: boolean;
}

/**
 * Checks that the data directory belongs to this cluster and node, according to the file
 * `metad.stamp`. For an unused directory, returns new contents for that file.
 */
async function claimDirectory(
  options: NodeLogOptions,
  fileSystem: FileSystem,
  sequences: readonly number[],
): Promise<StampCheck> {
  const { directory, cluster, node } = options;
  const found = readDirectoryIdentityFile(fileSystem, directory);
  if (found.stamp !== null) {
    checkDirectoryOwner(found.stamp, options, directory);
    if (sequences.length === 0) throw missingLogError(found.stamp, directory);
    const repaired = found.present < 2 || found.damaged > 0;
    return { stamp: found.stamp, isNew: false, repaired };
  }
  const log = `${directory}/log`;
  if (sequences.some((one) => !isBlankSegment(fileSystem, log, one))) {
    throw missingIdentityFileError(found, directory);
  }
  const stamp = {
    format: DATA_DIRECTORY_FORMAT_VERSION,
    cluster,
    node,
    salt: randomInt(0x1_0000_0000),
  };
  await createDurableDirectories(fileSystem, directory);
  return { stamp, isNew: true, repaired: false };
}

/**
 * Error codes that are ignored when syncing an ancestor of the data directory. They indicate a
 * directory that this process cannot have modified, so there is nothing to sync.
 */
const UNWRITABLE_DIRECTORY_CODES = new Set(['EACCES', 'EPERM', 'EROFS', 'EINVAL']);

/**
 * Creates the data directory's subdirectories and fsyncs every ancestor directory. Without this, a
 * crash could lose a directory entry and all the fsynced files below it. The data directory itself
 * is fsynced later, when `metad.stamp` is written, so the subdirectories exist whenever both copies
 * of that file do.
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
 * Applies the result of recovery to the segment files and returns the position at which the log
 * ends. Leftover files are deleted. The recovered data is fsynced, because the header of the next
 * write will state that all earlier data is durable.
 */
async function applyRecoveryResult(
  result: LogReplayResult,
  segments: Segments,
  fileSystem: FileSystem,
  directory: string,
): Promise<SegmentPosition> {
  // Delete unused segments newest first and sync after each deletion. Otherwise a crash could leave
  // a gap in the segment numbers, which recovery would treat as data loss. If the log is empty,
  // keep segment 1, because an initialized directory without any segment is also treated as data
  // loss.
  const first = result.segments.length > 0 ? null : 1;
  for (const sequence of [...result.leftovers].reverse()) {
    if (sequence === first) continue;
    fileSystem.remove(`${directory}/${segmentFileName(sequence)}`);
    await fileSystem.syncDirectory(directory);
  }
  for (const { sequence, end } of result.segments) {
    const file = fileSystem.open(`${directory}/${segmentFileName(sequence)}`, 'write');
    const segment = { sequence, file, end, hasUnknownContent: true };
    segments.adopt(segment);
    if (sequence === result.segments.at(-1)?.sequence) await file.sync();
  }
  const newest = result.segments.at(-1);
  return newest === undefined
    ? { segment: 0, offset: 0 }
    : { segment: newest.sequence, offset: newest.end };
}

/** Truncates the last recovered segment to free its unused space. */
function truncateLastSegment(result: LogReplayResult, segments: Segments): void {
  const newest = result.segments.at(-1);
  if (newest === undefined) return;
  const { file } = segments.get(newest.sequence);
  if (file.size() > newest.end) file.truncate(newest.end);
}

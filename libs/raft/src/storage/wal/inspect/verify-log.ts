import type { LogIndex, PartitionId } from '@metad/foundation';
import type { HardState } from '../../../core/index.js';
import { PartitionLog } from '../partition/partition-log.js';
import { SegmentUsageTracker } from '../partition/segment-usage-tracker.js';
import { EntryCacheBudget } from '../partition/entry-cache-budget.js';
import { RecordReader } from '../record-reader.js';
import { replayLogSegments } from '../recovery/log-replayer.js';
import type { PartitionLogRebuilder } from '../recovery/partition-log-rebuilder.js';
import { segmentFileName, Segments } from '../segments.js';
import { inspectDirectory, type InspectDirectoryOptions } from './inspected-directory.js';

export interface VerifiedPartition {
  readonly partition: PartitionId;
  readonly state: 'sound' | 'corrupt';
  /** Describes the damage, with file and offset. Null if the partition is intact. */
  readonly reason: string | null;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly snapshotIndex: LogIndex;
  readonly hardState: HardState;
}

/** The result of verifying a log: its contents, and the actions a node would take at startup. */
export interface LogVerificationResult {
  readonly cluster: string;
  readonly node: string;
  readonly sound: boolean;
  readonly segments: readonly { readonly file: string; readonly bytes: number }[];
  readonly records: number;
  /** True if log records were lost and it is unknown which partitions they belonged to. */
  readonly unattributed: boolean;
  readonly partitions: readonly VerifiedPartition[];
  /** The partitions whose replicas this node has deleted. `partitions` does not list them. */
  readonly deletedPartitions: readonly PartitionId[];
  readonly findings: readonly string[];
  /** Descriptions of the actions that startup would take, such as truncating a torn tail. */
  readonly actions: readonly string[];
}

/** Replays a data directory's log in memory, as startup does, without modifying any file. */
export function replayLogReadOnly(options: InspectDirectoryOptions) {
  const { fileSystem, logDirectory, stamp } = inspectDirectory(options);
  const segments = new Segments(fileSystem, logDirectory, 0, stamp.salt);
  const reader = new RecordReader(segments);
  const [budget, use] = [new EntryCacheBudget(0), new SegmentUsageTracker()];
  const found = new Map<PartitionId, PartitionLogRebuilder>();
  const make = (partition: PartitionId): PartitionLog =>
    new PartitionLog(partition, reader, budget, use);
  const result = replayLogSegments(found, fileSystem, logDirectory, stamp.salt, make);
  return { fileSystem, logDirectory, stamp, segments, found, result };
}

/**
 * Verifies every log record without modifying any file. Throws the same errors for an unusable data
 * directory as `openNodeLog`.
 */
export function verifyLog(options: InspectDirectoryOptions): LogVerificationResult {
  const { stamp, found, result } = replayLogReadOnly(options);
  for (const replayed of found.values()) replayed.finish();
  const logs = [...found.values()].map(({ log }) => log).sort((a, b) => a.partition - b.partition);
  const partitions = logs.filter(({ deletion }) => deletion === null).map(describePartition);
  const deleted = logs.filter(({ deletion }) => deletion !== null);
  // If a partition's metadata record is lost, report that any partition may have lost records. This
  // matches node startup, which discards that partition and marks every partition created
  // afterwards as corrupt.
  const unattributed =
    result.unattributed || [...found.values()].some((one) => one.lacksStateRecord);
  const actions: string[] = [];
  if (result.cutBytes > 0) actions.push(`cut ${result.cutBytes} bytes of a torn tail`);
  for (const sequence of result.leftovers) {
    actions.push(`remove ${segmentFileName(sequence)}, which holds nothing acknowledged`);
  }
  for (const { partition, reason } of partitions) {
    if (reason !== null) actions.push(`refuse partition ${partition} until refilled: ${reason}`);
  }
  for (const { partition, deletion } of deleted) {
    if (deletion === 'started') actions.push(`finish the deletion of partition ${partition}`);
  }
  if (unattributed) {
    actions.push('start as corrupt any partition that is created: lost records may be of it');
  }
  return {
    cluster: stamp.cluster,
    node: stamp.node,
    sound: !unattributed && partitions.every(({ state }) => state === 'sound'),
    segments: result.segments.map(({ sequence, end }) => ({
      file: segmentFileName(sequence),
      bytes: end,
    })),
    records: result.records,
    unattributed,
    partitions,
    deletedPartitions: deleted.map(({ partition }) => partition),
    findings: result.findings,
    actions,
  };
}

function describePartition(log: PartitionLog): VerifiedPartition {
  return {
    partition: log.partition,
    state: log.damage === null ? 'sound' : 'corrupt',
    reason: log.damage,
    firstIndex: log.firstIndex(),
    lastIndex: log.lastIndex(),
    snapshotIndex: log.snapshot().index,
    hardState: log.hardState,
  };
}

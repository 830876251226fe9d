import {
  invariant,
  type Clock,
  type LogIndex,
  type PartitionId,
  type Term,
} from '@metad/foundation';
import type { HardState, SnapshotMeta, StoredLog } from '../../core/index.js';
import type { LogEntryArchive } from '../archive-port.js';
import {
  JOINING_REPLICA_NO_VOTE_REASON,
  LOST_LOG_RECORDS_DAMAGE_REASON,
  type DiskSpace,
  type LogEntryFileLocations,
  type LogStats,
  type NodeWriteAheadLog,
  type PartitionLogWrite,
  type RecoveredPartition,
  type RecoveryReport,
  type Tombstone,
} from '../log-port.js';
import type { BatchWriter } from './write/batch-writer.js';
import { Archiver } from './archiver.js';
import type { DiskSpaceMonitor } from './disk-space-monitor.js';
import type { PeerDurabilityMarkStore } from './peer-durability-mark-store.js';
import type { DiskRollbackDetector } from './disk-rollback-detector.js';
import { PartitionLog } from './partition/partition-log.js';
import { ENTRY_EXTRA_BYTES, type RecordEncoder } from './write/record-encoder.js';
import type { RecordReader } from './record-reader.js';
import type { SegmentCleaner } from './segment-cleaner.js';
import type { SegmentUsageTracker } from './partition/segment-usage-tracker.js';
import type { Segments } from './segments.js';
import type { FsyncStrategy } from './write/fsync-strategy.js';
import type { EntryCacheBudget } from './partition/entry-cache-budget.js';

/** The components of a `FileNodeLog`, which `openNodeLog` creates. */
interface LogParts {
  readonly segments: Segments;
  readonly use: SegmentUsageTracker;
  readonly budget: EntryCacheBudget;
  readonly reader: RecordReader;
  readonly writer: BatchWriter;
  readonly encoder: RecordEncoder;
  readonly cleaner: SegmentCleaner;
  readonly pace: FsyncStrategy;
  readonly logs: Map<PartitionId, PartitionLog>;
  readonly report: RecoveryReport;
  readonly marks: DiskRollbackDetector;
  readonly kept: PeerDurabilityMarkStore;
  readonly disk: DiskSpaceMonitor;
  readonly clock: Clock;
  /** The archive for compacted entries, or null if compacted entries are discarded. */
  readonly archive: LogEntryArchive | null;
  readonly release: () => void;
}

/**
 * The on-disk implementation of the write-ahead log. `append` synchronously encodes records into a
 * write buffer and updates each partition's in-memory state. `BatchWriter` then writes and fsyncs
 * the buffer in the background.
 */
export class FileNodeLog implements NodeWriteAheadLog {
  private entriesWritten = 0;
  private closed = false;
  /**
   * True if the log has lost records and it is unknown which partitions they belonged to. Every
   * newly created partition then starts as corrupt, because it may have existed before.
   */
  private mayHaveLost: boolean;
  private readonly archiver: Archiver | null;
  private found: readonly RecoveredPartition[];

  constructor(private readonly parts: LogParts) {
    const { archive, clock, reader, writer, cleaner, report } = parts;
    this.mayHaveLost = report.unattributed;
    reader.unwrittenRecord = (location) => writer.unwrittenRecord(location);
    writer.onRotate = () => cleaner.wake();
    this.archiver =
      archive &&
      new Archiver(archive, clock, (log, upTo) => this.drop(log, log.snapshotMeta, upTo));
    this.found = this.sortedLogs()
      .filter(({ deletion }) => deletion === null)
      .map((log) => ({
        partition: log.partition,
        hardState: log.hardState,
        snapshot: log.snapshotMeta,
        state: log.damage === null ? 'sound' : 'corrupt',
        reason: log.damage,
      }));
  }

  recovered(): readonly RecoveredPartition[] {
    return this.found;
  }

  partitions(): readonly PartitionId[] {
    return this.sortedLogs()
      .filter(({ deletion }) => deletion === null)
      .map(({ partition }) => partition);
  }

  tombstones(): readonly Tombstone[] {
    return this.sortedLogs().flatMap(({ partition, hardState, deletion, damage }) =>
      deletion === null ? [] : [{ partition, hardState, stage: deletion, damage }],
    );
  }

  report(): RecoveryReport {
    return this.parts.report;
  }

  create(partition: PartitionId, snapshot: SnapshotMeta, damage: string | null = null): void {
    const { logs, reader, budget, use, encoder, writer } = this.parts;
    const deleted = logs.get(partition);
    invariant(deleted?.deletion !== null, 'a partition is created once');
    const log = deleted ?? new PartitionLog(partition, reader, budget, use);
    log.restart(snapshot);
    log.deletion = null;
    if (this.mayHaveLost) log.damage = LOST_LOG_RECORDS_DAMAGE_REASON;
    else if (deleted === undefined) log.damage = damage;
    else log.damage ??= damage ?? JOINING_REPLICA_NO_VOTE_REASON;
    logs.set(partition, log);
    encoder.writeStateRecord(log, log.damage !== null);
    writer.start();
  }

  async startDeletion(partition: PartitionId): Promise<void> {
    const { logs, encoder, writer, archive } = this.parts;
    if (this.closed) throw new Error('the write-ahead log is closed');
    const log = logs.get(partition);
    invariant(log !== undefined, 'a partition is created before it is deleted');
    if (log.deletion === null) {
      log.startDeletion();
      this.found = this.found.filter((found) => found.partition !== partition);
      encoder.writeStateRecord(log, true);
    }
    await writer.flushed(true);
    await archive?.removePartition(partition);
  }

  async finishDeletion(partition: PartitionId): Promise<void> {
    const { logs, encoder, writer, cleaner } = this.parts;
    if (this.closed) throw new Error('the write-ahead log is closed');
    const log = logs.get(partition);
    invariant(log !== undefined && log.deletion !== null, 'a deletion is started first');
    if (log.deletion === 'finished') return;
    const { restarts } = log;
    // A deletion discards all entries, and every purge removes the discarded entries.
    await cleaner.purge(log, log.lastIndex());
    // The partition may have been created again during the purge.
    if (log.restarts !== restarts) return;
    log.deletion = 'finished';
    encoder.writeStateRecord(log, true);
    await writer.flushed(true);
  }

  partition(partition: PartitionId): StoredLog {
    return this.log(partition);
  }

  entryLocations(partition: PartitionId, from: LogIndex, to: LogIndex): LogEntryFileLocations {
    const { directory, salt } = this.parts.segments;
    return { directory, salt, partition, records: this.log(partition).slots.copyOf(from, to) };
  }

  damageOf(partition: PartitionId): string | null {
    return this.log(partition).damage;
  }

  markCorrupt(partition: PartitionId, base: SnapshotMeta | null, reason: string): Promise<void> {
    return this.recordDamage(this.log(partition), base, reason);
  }

  private recordDamage(
    log: PartitionLog,
    base: SnapshotMeta | null,
    reason: string,
  ): Promise<void> {
    if (base !== null) log.restart(base);
    const { term, commit } = log.hardState;
    log.hardState = { term, vote: null, commit: base?.index ?? commit };
    log.damage = reason;
    this.parts.encoder.writeStateRecord(log, true);
    return this.parts.writer.flushed(true);
  }

  mark(): Uint8Array {
    return this.parts.marks.of(this.parts.writer.durableBatch);
  }

  hasLost(mark: Uint8Array): boolean {
    return this.parts.marks.lostBatch(mark) !== null;
  }

  async markAllCorrupt(mark: Uint8Array, reason: string): Promise<void> {
    const { logs, marks, writer } = this.parts;
    const lost = marks.lostBatch(mark);
    if (lost === null) return;
    this.mayHaveLost = true;
    // Tombstones are marked too, because their terms and votes may be among the lost writes.
    await Promise.all([...logs.values()].map((log) => this.recordDamage(log, null, reason)));
    // Record the data loss as handled only after all partitions are durably marked as corrupt. If
    // power fails in between, the peers report the loss again after the restart.
    await writer.recordHandledLoss(lost);
    marks.recordHandledLoss(lost);
  }

  keptMarks(): ReadonlyMap<string, Uint8Array> {
    return this.parts.kept.marks;
  }

  keepMarks(marks: ReadonlyMap<string, Uint8Array>): Promise<void> {
    return this.parts.kept.keep(marks);
  }

  async heal(partition: PartitionId, hardState: HardState): Promise<void> {
    const log = this.log(partition);
    log.damage = null;
    log.hardState = hardState;
    this.parts.encoder.writeStateRecord(log, true);
    await this.parts.writer.flushed(true);
  }

  append(writes: readonly PartitionLogWrite[], sync: boolean): Promise<void> {
    const { writer, encoder, budget } = this.parts;
    if (writer.failure !== null) return Promise.reject(writer.failure);
    invariant(!this.closed, 'nothing is appended after close');
    for (let at = 0; at < writes.length; at += 1) {
      const write = writes[at] as PartitionLogWrite;
      encoder.write(this.log(write.partition), write);
      this.entriesWritten += write.entries.length;
    }
    budget.evict(writer.writtenBatch);
    return writer.flushed(sync);
  }

  probeDisk(): Promise<void> {
    const { writer } = this.parts;
    if (writer.failure !== null) return Promise.reject(writer.failure);
    invariant(!this.closed, 'nothing is written after close');
    return writer.confirm();
  }

  reserve(commands: readonly Uint8Array[], isUrgent: boolean): boolean {
    let bytes = 0;
    for (const command of commands) bytes += command.length + ENTRY_EXTRA_BYTES;
    return this.parts.disk.reserve(bytes, isUrgent);
  }

  releaseReserved(): void {
    this.parts.disk.releaseReserved();
  }

  compact(partition: PartitionId, snapshot: SnapshotMeta, upTo: LogIndex): void {
    const log = this.log(partition);
    invariant(upTo <= snapshot.index, 'only what the snapshot covers is compacted');
    invariant(upTo <= log.lastIndex(), 'compaction ends inside the log');
    invariant(snapshot.index >= log.snapshotMeta.index, 'a stored snapshot never goes back');
    if (this.archiver === null && upTo >= log.firstIndex()) {
      this.drop(log, snapshot, upTo);
      return;
    }
    log.snapshotMeta = snapshot;
    this.parts.encoder.writeStateRecord(log, false);
    this.parts.writer.start();
    if (upTo >= log.firstIndex()) this.archiver?.enqueue(log, upTo);
  }

  purge(partition: PartitionId, through: LogIndex): Promise<void> {
    const log = this.log(partition);
    invariant(
      through <= log.snapshotMeta.index,
      'only entries that the snapshot covers are purged',
    );
    if (this.closed) return Promise.reject(new Error('the write-ahead log is closed'));
    if (through >= log.firstIndex()) this.drop(log, log.snapshotMeta, through);
    return this.parts.cleaner.purge(log, through);
  }

  private drop(log: PartitionLog, snapshot: SnapshotMeta, upTo: LogIndex): void {
    if (this.parts.writer.failure !== null) return;
    log.compact(snapshot, upTo);
    this.parts.encoder.writeStateRecord(log, false);
    this.parts.writer.start();
    this.parts.cleaner.wake();
  }

  isStorageFull(): boolean {
    return this.diskSpace() !== 'enough';
  }

  diskSpace(): DiskSpace {
    return this.parts.disk.space();
  }

  diskHeadroom(): number {
    return this.parts.disk.headroom();
  }

  lastTerm(partition: PartitionId): Term {
    return this.log(partition).lastTerm();
  }

  stats(): LogStats {
    const { writer, pace, segments, budget, use, cleaner } = this.parts;
    return {
      bytesWritten: writer.bytesWritten,
      entriesWritten: this.entriesWritten,
      syncs: writer.syncs,
      syncMsLast: pace.lastMs,
      segments: segments.count,
      bytesOnDisk: segments.bytesOnDisk,
      tailBytes: budget.bytes,
      liveBytes: use.liveBytes,
      storageFull: this.isStorageFull(),
      cleaningFault: cleaner.fault ?? cleaner.purgeFault ?? this.archiver?.fault ?? null,
    };
  }

  async close(): Promise<void> {
    if (this.closed) return;
    const { writer, cleaner, segments, release } = this.parts;
    await this.archiver?.close();
    await cleaner.close();
    this.closed = true;
    if (writer.failure === null) await writer.flushed(true).catch(() => undefined);
    await writer.settle();
    await writer.seal();
    await segments.close();
    release();
  }

  private log(partition: PartitionId): PartitionLog {
    const log = this.parts.logs.get(partition);
    invariant(log?.deletion === null, 'a partition is created before it is used');
    return log;
  }

  private sortedLogs(): PartitionLog[] {
    return [...this.parts.logs.values()].sort((a, b) => a.partition - b.partition);
  }
}

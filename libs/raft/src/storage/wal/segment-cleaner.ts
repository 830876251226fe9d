import { asLogIndex, type Clock, type LogIndex, type PartitionId } from '@metad/foundation';
import type { BatchWriter } from './write/batch-writer.js';
import type { DiskSpaceMonitor } from './disk-space-monitor.js';
import type { PartitionLog } from './partition/partition-log.js';
import type { RecordEncoder } from './write/record-encoder.js';
import type { RecordReader } from './record-reader.js';
import { RecordLocation } from './partition/record-location-index.js';
import type { SegmentUsageTracker } from './partition/segment-usage-tracker.js';
import type { Segments } from './segments.js';

/**
 * Extra disk space, in segments, that the log may use beyond twice the size of the records that are
 * still needed. Above that size, needed records are copied forward so that old segments can be
 * deleted.
 */
const SLACK_SEGMENTS = 4;
const MOVE_BYTES = 1024 * 1024;
/** Time in milliseconds after which cleaning is attempted again if it found no disk space. */
const COPY_RETRY_MS = 1_000;
/** Shortest pause in milliseconds between two rewrites of the log for a purge. */
const PURGE_PAUSE_MS_MIN = 500;
/** Longest pause in milliseconds between two rewrites of the log for a purge. */
const PURGE_PAUSE_MS_MAX = 10_000;
/** The pause after a purge grows by one millisecond each time this number of bytes is copied. */
const PURGE_BYTES_PER_PAUSE_MS = 512;

/** The log has no space for the needed records of an old segment. A later attempt may succeed. */
class NoSpaceToCopy extends Error {
  constructor(bytes: number) {
    super(`ENOSPC: no space left to copy ${bytes} bytes out of a log segment`);
  }
}

interface CleanerServices {
  readonly clock: Clock;
  readonly disk: Pick<DiskSpaceMonitor, 'hasRoomToCopyRecord' | 'hasRoomToCopySegment'>;
  /** Durably records which log sessions wrote the batches that have been fsynced so far. */
  saveSessions(): Promise<void>;
}

/** A caller's request that no log file hold a partition's entries up to `through`. */
interface PurgeRequest {
  readonly log: PartitionLog;
  readonly through: LogIndex;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Deletes old log segments whose records are no longer needed. An idle partition can keep a few
 * needed records in an old segment. If most of the log is obsolete, those records are copied to the
 * end of the log so that the segment can be deleted. This limits the log to about twice the size of
 * the needed records, plus a few segments.
 *
 * A purge removes segments in the same way, however many of their records are still needed, and
 * ends the current segment early if it holds purged entries. One rewrite serves all waiting
 * requests. A pause follows each rewrite and grows with the bytes copied, so that frequent purges
 * take only a small share of the disk and the CPU.
 *
 * Purged files are zeroed and reused, so a small log keeps three segment files. The first purge after
 * a start rewrites the whole log, because the contents of the existing files are not known.
 */
export class SegmentCleaner {
  private running: Promise<void> | null = null;
  private again = false;
  /** Number of bytes copied since the cleaner last waited for the writer. */
  private unflushedBytes = 0;
  private readonly slot = new RecordLocation();
  /**
   * The error that stopped the deletion of old segments, or null. After such an error the log still
   * accepts writes, but no longer frees disk space.
   */
  fault: string | null = null;
  /** The error that made the last purge fail, or null if the purge succeeded. */
  purgeFault: string | null = null;
  private requests: PurgeRequest[] = [];
  private cancelPause: (() => void) | null = null;
  private cancelRetry: (() => void) | null = null;
  private closed = false;

  constructor(
    private readonly segments: Segments,
    private readonly segmentUsage: SegmentUsageTracker,
    private readonly writer: BatchWriter,
    private readonly encoder: RecordEncoder,
    private readonly reader: RecordReader,
    private readonly partitions: ReadonlyMap<PartitionId, PartitionLog>,
    private readonly services: CleanerServices,
  ) {}

  /** Resolves when no log file holds the entries up to `through`, which must be compacted. */
  purge(log: PartitionLog, through: LogIndex): Promise<void> {
    return new Promise((resolve, reject) => {
      this.requests.push({ log, through, resolve, reject });
      this.wake();
    });
  }

  /** Starts a cleaning pass in the background, or schedules another one if a pass is running. */
  wake(): void {
    this.again = true;
    this.running ??= this.run().finally(() => {
      this.running = null;
      if (this.again) this.wake();
    });
  }

  /** Waits for the running pass, and rejects the purge requests that are still waiting. */
  async close(): Promise<void> {
    this.closed = true;
    this.wake();
    while (this.running !== null) await this.running;
    this.cancelPause?.();
    this.cancelRetry?.();
  }

  private async run(): Promise<void> {
    while (this.again) {
      this.again = false;
      if (this.fault === null && this.writer.failure === null) await this.removeObsoleteSegments();
      if (this.requests.length > 0) await this.serveRequests();
    }
  }

  private async removeObsoleteSegments(): Promise<void> {
    try {
      while (this.oldestCanGo()) await this.cleanOldest();
    } catch (fault) {
      if (fault instanceof NoSpaceToCopy) this.retryLater();
      else this.fault = fault instanceof Error ? fault.message : String(fault);
    }
  }

  /** Schedules another cleaning pass. Writes normally trigger one, but a full log gets no writes. */
  private retryLater(): void {
    this.cancelRetry ??= this.services.clock.after(COPY_RETRY_MS, () => {
      this.cancelRetry = null;
      this.wake();
    });
  }

  /** Settles the purge requests, except those that need a rewrite while rewrites are paused. */
  private async serveRequests(): Promise<void> {
    let requests = this.requests.splice(0);
    try {
      if (this.writer.failure !== null) throw this.writer.failure;
      if (this.closed) throw new Error('the write-ahead log is closed');
      await this.segments.zeroSpares();
      // A failed removal may have left the deletion of a segment file unsynced.
      if ((this.fault ?? this.purgeFault) !== null) await this.segments.syncDirectory();
      for (const request of requests) if (this.newestSegmentFor(request) === 0) request.resolve();
      requests = requests.filter((request) => this.newestSegmentFor(request) > 0);
      if (requests.length === 0) return;
      if (this.cancelPause !== null) {
        this.requests.unshift(...requests);
        return;
      }
      await this.rewriteThrough(Math.max(...requests.map((one) => this.newestSegmentFor(one))));
      this.purgeFault = null;
      for (const { resolve } of requests) resolve();
    } catch (fault) {
      this.purgeFault = fault instanceof Error ? fault.message : String(fault);
      for (const { reject } of requests) reject(fault);
    }
  }

  /** Returns the newest segment that a purge must remove, or 0 if there is none. */
  private newestSegmentFor({ log, through }: PurgeRequest): number {
    const unknown = this.segments.newestWithUnknownContent();
    return Math.max(unknown, log.footprint.newestSegmentThrough(through));
  }

  /** Removes all segments up to number `newest`, after copying their needed records forward. */
  private async rewriteThrough(newest: number): Promise<void> {
    const { segments, segmentUsage: use, writer } = this;
    let copiedBytes = 0;
    try {
      while (writer.currentSegment <= newest) await writer.endSegment();
      await writer.flushed(true);
      await this.services.saveSessions();
      while (segments.oldestSequence() <= newest) {
        const bytes = use.liveBytesIn(segments.oldestSequence());
        await this.cleanOldest();
        copiedBytes += bytes;
      }
    } finally {
      this.pauseRewrites(PURGE_PAUSE_MS_MIN + Math.floor(copiedBytes / PURGE_BYTES_PER_PAUSE_MS));
    }
  }

  private pauseRewrites(ms: number): void {
    this.cancelPause = this.services.clock.after(Math.min(ms, PURGE_PAUSE_MS_MAX), () => {
      this.cancelPause = null;
      if (this.requests.length > 0) this.wake();
    });
  }

  private oldestCanGo(): boolean {
    if (this.segments.count < 2) return false;
    if (!this.segmentUsage.isNeeded(this.segments.oldestSequence())) return true;
    const slack = SLACK_SEGMENTS * this.segments.bytesPerSegment;
    return this.segments.bytesOnDisk > 2 * this.segmentUsage.liveBytes + slack;
  }

  private async cleanOldest(): Promise<void> {
    const oldest = this.segments.oldestSequence();
    const bytes = this.segmentUsage.liveBytesIn(oldest);
    // The segment is freed only after all its needed records are copied, so they must all fit.
    if (bytes > 0 && !this.services.disk.hasRoomToCopySegment(bytes))
      throw new NoSpaceToCopy(bytes);
    for (const log of [...this.partitions.values()]) await this.moveOut(log, oldest);
    // Before deleting the segment, fsync the records that were copied out of it. Also fsync a batch
    // header that marks the segment as no longer needed, so that recovery does not report it as
    // lost.
    this.segments.neededFrom = oldest + 1;
    await this.writer.confirm();
    if (this.segmentUsage.isNeeded(oldest)) return;
    try {
      await this.segments.dropOldest();
    } finally {
      if (this.segments.oldestSequence() > oldest) this.forget(oldest);
    }
  }

  private forget(segment: number): void {
    this.segmentUsage.forget(segment);
    for (const log of this.partitions.values()) log.footprint.forget(segment);
  }

  private async moveOut(log: PartitionLog, segment: number): Promise<void> {
    if (log.standingSegment === segment) {
      this.encoder.writeStateRecord(log, false);
      this.writer.start();
    }
    for (let from = 0; ; from = this.slot.first) {
      // A truncation, or the recovery of an interrupted copy, can leave the location of a record
      // whose remaining entries are all compacted. Such a record has nothing to copy.
      log.slots.dropBefore(log.firstIndex());
      const position = log.slots.firstInSegment(segment, from);
      if (position < 0) return;
      log.slots.get(position, this.slot);
      const { length } = this.slot;
      if (!this.services.disk.hasRoomToCopyRecord(length)) throw new NoSpaceToCopy(length);
      this.unflushedBytes += length;
      this.moveRecord(log);
      this.writer.start();
      if (this.unflushedBytes < MOVE_BYTES) continue;
      this.unflushedBytes = 0;
      await this.writer.flushed(false);
    }
  }

  private moveRecord(log: PartitionLog): void {
    const { slot } = this;
    const { first } = slot;
    const from: LogIndex = asLogIndex(Math.max(first, log.firstIndex()));
    const held = this.reader.entriesAt(slot, log.partition);
    this.encoder.move(log, held.slice(from - first, slot.count));
  }
}

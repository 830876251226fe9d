import { asPartitionId } from '@metad/foundation';
import type { PartitionId } from '@metad/foundation';
import type { FileSystem } from '../../file-system-port.js';
import { BATCH_HEADER_RECORD_BYTES, type RecordHeader } from '../format/record.js';
import type { WalBatchIdentity, LogSessionHistory } from '../disk-rollback-detector.js';
import type { PartitionLog } from '../partition/partition-log.js';
import { PartitionLogRebuilder } from './partition-log-rebuilder.js';
import { loadSegment, SegmentReadBuffer } from './segment-scan.js';
import type { BatchIntegrity, SegmentScanner } from './segment-scan.js';
import { listSegments, SEGMENT_HEADER_BYTES, segmentFileName } from '../segments.js';

interface ReplayedSegment {
  readonly sequence: number;
  /** Offset at which the segment's records end. */
  readonly end: number;
}

/** The result of replaying all segments of a log. */
export interface LogReplayResult {
  /** The log segments that recovery keeps, oldest first. */
  readonly segments: readonly ReplayedSegment[];
  /**
   * Numbers of the log segments to delete. They are unused or contain only an incomplete final
   * write, so they hold no acknowledged data.
   */
  readonly leftovers: readonly number[];
  readonly lastBatch: number;
  /** True if log records were lost and it is unknown which partitions they belonged to. */
  readonly unattributed: boolean;
  readonly past: LogSessionHistory;
  /**
   * Number of the oldest log segment that is still needed, as recorded in the header of the last
   * intact write.
   */
  readonly neededFrom: number;
  readonly cutBytes: number;
  readonly records: number;
  /** Descriptions of the damage found, for the operator. */
  readonly findings: readonly string[];
}

type PartitionLookup = (partition: number) => PartitionLogRebuilder;

/**
 * Reads all log segments in order at startup and applies the intact records.
 *
 * The log consists of batches, one per write. Each batch header states how far the log had been
 * fsynced at the time. An unreadable batch is handled in one of two ways:
 *
 * - If a later header shows that the batch had been fsynced, the log is corrupt. A partition is
 *   marked as corrupt if one of its records is damaged, or if its record sequence numbers cannot
 *   rule out a lost record.
 * - Otherwise a crash interrupted the write. The batch was never acknowledged and is discarded.
 *
 * A segment is created only after the previous segment holds an fsynced batch. An empty segment
 * that is followed by another segment has therefore lost its contents.
 */
export class LogReplayer {
  private readonly segments: ReplayedSegment[] = [];
  private readonly findings: string[] = [];
  private lastBatch = -1;
  private unattributed = false;
  private readonly lives: WalBatchIdentity[] = [];
  private readonly forgiven: WalBatchIdentity[] = [];
  private neededFrom = 0;
  private cutBytes = 0;
  private gapBefore = -1;
  private records = 0;
  /** Buffers for the segment being replayed and for looking ahead into a later segment. */
  private readonly memory = new SegmentReadBuffer();
  private readonly memoryAhead = new SegmentReadBuffer();

  constructor(
    private readonly fileSystem: FileSystem,
    private readonly directory: string,
    private readonly salt: number,
    private readonly located: PartitionLookup,
    private readonly known: () => Iterable<PartitionLogRebuilder>,
  ) {}

  run(sequences: readonly number[]): LogReplayResult {
    for (let at = 0; at < sequences.length; at += 1) {
      const sequence = sequences[at] as number;
      const before = sequences[at - 1];
      const later = sequences.slice(at + 1);
      if (before !== undefined && sequence !== before + 1) {
        this.loseUnattributed(`segment ${segmentFileName(before + 1)} is missing`);
        this.gapBefore = sequence;
      }
      if (!this.readSegment(this.load(sequence, this.memory), later)) break;
    }
    const first = sequences[0] ?? 0;
    if (first > this.neededFrom && this.neededFrom > 0) {
      this.unattributed = true; // Each partition checks for lost entries later.
      const missing = [this.neededFrom, first - 1].map(segmentFileName).join(' … ');
      this.findings.push(`the oldest segments are missing: ${missing}`);
    }
    const { lives, forgiven } = this;
    return {
      segments: this.segments,
      leftovers: sequences.slice(this.segments.length),
      lastBatch: Math.max(0, this.lastBatch),
      unattributed: this.unattributed,
      past: { lives, forgiven, lastBatch: Math.max(0, this.lastBatch) },
      neededFrom: this.neededFrom || first,
      cutBytes: this.cutBytes,
      records: this.records,
      findings: this.findings,
    };
  }

  private load(sequence: number, memory: SegmentReadBuffer, bytesMax?: number): SegmentScanner {
    return loadSegment(this.fileSystem, this.directory, sequence, this.salt, memory, bytesMax);
  }

  /**
   * Loads a later log segment while the current one is being replayed. The result is valid only
   * until the next call, which reuses the buffer.
   */
  private lookAhead(sequence: number, bytesMax?: number): SegmentScanner {
    return this.load(sequence, this.memoryAhead, bytesMax);
  }

  /** Replays one segment. Returns false if the log ends in this segment. */
  private readSegment(scan: SegmentScanner, later: readonly number[]): boolean {
    let offset = SEGMENT_HEADER_BYTES;
    for (;;) {
      const verdict = scan.batchAt(offset);
      if (verdict === 'sound') {
        offset = this.takeBatch(scan, offset);
        continue;
      }
      if (later.length > 0 && this.nextFollows(verdict, scan.sequence, later)) {
        // Keep the segment up to this offset and continue with the next segment. An earlier
        // recovery made the same choice, and later writes went to the next segment.
        this.keep(scan, offset);
        return true;
      }
      if (!this.wasConfirmed(scan, offset, later)) {
        this.endAt(scan, offset, verdict);
        return false;
      }
      offset = this.salvageDamagedBatch(scan, offset, verdict);
      if (offset < 0) {
        this.keep(scan, scan.bytes.length);
        return true;
      }
    }
  }

  private keep({ sequence }: SegmentScanner, end: number): void {
    this.segments.push({ sequence, end });
  }

  private takeBatch(scan: SegmentScanner, offset: number): number {
    const { claim, sequence, bytes } = scan;
    if (this.lastBatch >= 0 && claim.number !== this.lastBatch + 1) {
      this.loseUnattributed(`batches are missing before ${this.describeLocation(scan, offset)}`);
    }
    this.lastBatch = claim.number;
    this.neededFrom = claim.oldestSegment;
    const { number: from, life, forgivenLife, forgivenBatch } = claim;
    if (this.lives.at(-1)?.life !== life) this.lives.push({ from, life });
    if (forgivenLife !== 0) this.forgiven.push({ from: forgivenBatch, life: forgivenLife });
    const end = scan.batchEnd(offset);
    const take = (header: RecordHeader, at: number): void => {
      this.records += 1;
      this.located(header.partition).apply({ header, bytes, offset: at, segment: sequence });
    };
    scan.visit(offset, take, true);
    return end;
  }

  /**
   * Returns true if recovery should treat the current log segment as finished and continue with the
   * next one. There are two such cases:
   *
   * - The next segment starts with the expected batch number.
   * - The current segment has no further batch, and the next segment is missing or has lost its
   *   first batch. That loss is reported later.
   */
  private nextFollows(
    verdict: BatchIntegrity,
    sequence: number,
    later: readonly number[],
  ): boolean {
    if (later[0] !== sequence + 1) return verdict === 'none';
    const next = this.lookAhead(sequence + 1, SEGMENT_HEADER_BYTES + BATCH_HEADER_RECORD_BYTES);
    if (next.batchAt(SEGMENT_HEADER_BYTES) === 'none') return verdict === 'none' && !!later[1];
    return next.claim.number === Math.max(0, this.lastBatch) + 1;
  }

  /**
   * Returns true if a later write in the log proves that the data at `offset` had been fsynced.
   * Invalid data at that offset is then corruption, not an interrupted write.
   */
  private wasConfirmed(scan: SegmentScanner, offset: number, later: readonly number[]): boolean {
    if (offset === SEGMENT_HEADER_BYTES && later.length > 0) return true;
    const beyond = ({ claim }: SegmentScanner): boolean =>
      claim.durableSegment > scan.sequence ||
      (claim.durableSegment === scan.sequence && claim.durableOffset > offset);
    const probe = (segment: SegmentScanner, from: number): boolean => {
      for (let at = segment.nextBatch(from); at >= 0; at = segment.nextBatch(at + 1)) {
        if (beyond(segment)) return true;
      }
      return false;
    };
    if (probe(scan, offset + 1)) return true;
    return later.some((sequence) => probe(this.lookAhead(sequence), SEGMENT_HEADER_BYTES));
  }

  /**
   * Ends the log at `offset`. The bytes after it were never acknowledged: they are zeros, a torn
   * batch, or old records in a recycled file.
   */
  private endAt(scan: SegmentScanner, offset: number, verdict: BatchIntegrity): void {
    if (verdict === 'damaged') {
      scan.batchAt(offset);
      this.cutBytes = Math.min(scan.bytes.length, scan.batchEnd(offset)) - offset;
      this.findings.push(`a torn tail at ${this.describeLocation(scan, offset)} is cut off`);
    }
    // If the preceding segment file is missing, keep this segment even if it is empty. Keeping it
    // preserves the gap in the segment numbers, so that the next recovery also detects the missing
    // file.
    const isEvidence = this.gapBefore === scan.sequence;
    if (isEvidence || offset > SEGMENT_HEADER_BYTES) this.keep(scan, offset);
  }

  /**
   * Applies the intact records of a damaged write batch. Returns the offset of the next batch, or
   * −1 if the segment has no further batch.
   */
  private salvageDamagedBatch(
    scan: SegmentScanner,
    offset: number,
    verdict: BatchIntegrity,
  ): number {
    const where = this.describeLocation(scan, offset);
    if (verdict === 'none') {
      this.loseUnattributed(`a batch at ${where} is damaged`);
      const next = scan.nextBatch(offset + 1);
      if (next >= 0) this.lastBatch = scan.claim.number - 1;
      else this.lastBatch = -1;
      return next;
    }
    scan.batchAt(offset);
    this.lastBatch = scan.claim.number;
    const end = scan.batchEnd(offset);
    const whole = scan.visit(offset, (header, at, sound) => {
      const record = { header, bytes: scan.bytes, offset: at, segment: scan.sequence };
      const found = this.located(header.partition);
      const reason = `a record at ${this.describeLocation(scan, at)} is damaged`;
      if (sound) found.apply(record);
      else {
        found.lose(header, reason);
        this.findings.push(`${reason}: partition ${header.partition}`);
      }
    });
    if (!whole) {
      this.loseUnattributed(`a record header in the batch at ${where} is damaged`);
    }
    return end;
  }

  private loseUnattributed(reason: string): void {
    this.unattributed = true;
    this.findings.push(reason);
    for (const partition of this.known()) partition.notePossibleLoss(reason);
  }

  private describeLocation(scan: SegmentScanner, offset: number): string {
    return `${segmentFileName(scan.sequence)} offset ${offset}`;
  }
}

/**
 * Reads all log segments in a directory and adds each recovered partition to the map `found`. The
 * callback `make` creates the empty log into which a partition is recovered.
 */
export function replayLogSegments(
  found: Map<PartitionId, PartitionLogRebuilder>,
  fileSystem: FileSystem,
  directory: string,
  salt: number,
  make: (partition: PartitionId) => PartitionLog,
): LogReplayResult {
  const located = (id: number): PartitionLogRebuilder => {
    const partition = asPartitionId(id);
    let replayed = found.get(partition);
    if (replayed === undefined) {
      replayed = new PartitionLogRebuilder(make(partition));
      found.set(partition, replayed);
    }
    return replayed;
  };
  const replay = new LogReplayer(fileSystem, directory, salt, located, () => found.values());
  return replay.run(listSegments(fileSystem, directory));
}

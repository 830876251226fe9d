import type { LogFolder } from './log-folder.js';
import { PartitionLog } from './partition-log.js';
import { SEGMENT_HEADER_BYTES, segmentName, type Batch, type Segment } from './segment.js';

/**
 * Reads a node's segments as release 0.1 did at startup, but repairs nothing.
 *
 * An unreadable batch was durable if a later batch says so, and may have been durable if a mark
 * points beyond it. In both cases, the partitions that may have lost a record count as damaged.
 * Otherwise the batch is a torn tail, which was never acknowledged, and the log ends before it.
 */
export class LogRecovery {
  readonly logs = new Map<number, PartitionLog>();
  /** The segments that belong to the log, oldest first. */
  readonly segments: number[] = [];
  readonly findings: string[] = [];
  /** True if records of unknown partitions may be lost. */
  hasUnattributedLoss = false;
  private lastBatch: number | null = null;

  constructor(private readonly logFolder: LogFolder) {}

  run(sequences: readonly number[]): void {
    for (const [at, sequence] of sequences.entries()) {
      const previous = sequences[at - 1];
      const followsGap = previous !== undefined && sequence !== previous + 1;
      if (followsGap) this.reportLoss(`segment ${segmentName(previous + 1)} is missing`);
      const segment = this.logFolder.readSegment(sequence);
      const end = this.readBatches(segment, sequences.slice(at + 1));
      const isUnused = end === SEGMENT_HEADER_BYTES && segment.markedEnd <= end && !followsGap;
      if (!isUnused) this.segments.push(sequence);
      if (end !== null) break;
    }
    for (const log of this.logs.values()) log.finishRecovery();
  }

  /** Returns the offset at which the log ends, or null if it continues after the segment. */
  private readBatches(segment: Segment, later: readonly number[]): number | null {
    let offset: number | null = SEGMENT_HEADER_BYTES;
    while (offset !== null) {
      const batch = segment.readBatch(offset);
      const place = segment.describeOffset(offset);
      if (batch?.hasAllHeaders && batch.records.every(({ body }) => body !== null)) {
        if (this.lastBatch !== null && batch.number !== this.lastBatch + 1) {
          this.reportLoss(`batches are missing before ${place}`);
        }
        offset = this.addBatch(segment, batch);
        continue;
      }
      const suspicion = `the newest batch, at ${place}, is damaged and may have been acknowledged`;
      if (this.continuesIn(later[0], segment, batch)) {
        if (segment.markedEnd > offset) this.reportLoss(suspicion);
        return null;
      }
      const wasDurable = this.wasDurable(segment, offset, later);
      if (wasDurable === 'no') {
        if (batch !== null) this.findings.push(`a torn tail at ${place} is cut off`);
        return offset;
      }
      if (wasDurable === 'possibly' && !batch?.hasAllHeaders) {
        this.reportLoss(suspicion);
        return offset;
      }
      offset = batch === null ? this.skipDamage(segment, offset) : this.addBatch(segment, batch);
    }
    return null;
  }

  /** Passes the readable records to their partitions, and returns the end of the batch. */
  private addBatch(segment: Segment, batch: Batch): number {
    this.lastBatch = batch.number;
    for (const record of batch.records) {
      const log = this.logs.get(record.partition) ?? new PartitionLog(this.logFolder);
      this.logs.set(record.partition, log);
      log.addRecord(record, segment);
      if (record.body !== null) continue;
      const place = segment.describeOffset(record.offset);
      this.findings.push(`a record at ${place} is damaged: partition ${record.partition}`);
    }
    if (!batch.hasAllHeaders) {
      const place = segment.describeOffset(batch.offset);
      this.reportLoss(`a record header in the batch at ${place} is damaged`);
    }
    return batch.end;
  }

  /** Returns the offset of the next batch in the segment, or null if there is none. */
  private skipDamage(segment: Segment, offset: number): number | null {
    this.reportLoss(`a batch at ${segment.describeOffset(offset)} is damaged`);
    const [next] = segment.findBatches(offset + 1);
    this.lastBatch = next === undefined ? null : next.number - 1;
    return next?.offset ?? null;
  }

  /** Returns true if the node switched to the segment `next` after the last batch that was read. */
  private continuesIn(next: number | undefined, segment: Segment, damaged: Batch | null): boolean {
    if (next === undefined) return false;
    if (next !== segment.sequence + 1) return damaged === null;
    const first = this.logFolder.readSegmentStart(next).readBatch(SEGMENT_HEADER_BYTES);
    if (first === null) return this.logFolder.readSegment(next).markedEnd > 0;
    return first.number === (this.lastBatch ?? 0) + 1;
  }

  private wasDurable(
    segment: Segment,
    offset: number,
    later: readonly number[],
  ): 'yes' | 'possibly' | 'no' {
    const hasProof = (batches: Iterable<Batch>): boolean => {
      for (const { durable } of batches) {
        if (durable.segment > segment.sequence) return true;
        if (durable.segment === segment.sequence && durable.offset > offset) return true;
      }
      return false;
    };
    if (hasProof(segment.findBatches(offset + 1))) return 'yes';
    let isMarked = segment.markedEnd > offset;
    for (const sequence of later) {
      const next = this.logFolder.readSegment(sequence);
      if (hasProof(next.findBatches(SEGMENT_HEADER_BYTES))) return 'yes';
      isMarked ||= next.markedEnd > 0;
    }
    return isMarked ? 'possibly' : 'no';
  }

  private reportLoss(reason: string): void {
    this.hasUnattributedLoss = true;
    this.findings.push(reason);
    for (const log of this.logs.values()) log.suspectLoss(reason);
  }
}

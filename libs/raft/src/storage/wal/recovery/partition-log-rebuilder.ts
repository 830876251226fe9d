import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { ByteReader, readEntries } from '../../../codec/index.js';
import type { PartitionLog } from '../partition/partition-log.js';
import {
  RECORD_FLAG_ALLOW_SEQUENCE_GAP,
  RECORD_FLAG_SINGLE_TERM,
  RECORD_HEADER_BYTES,
  RecordType,
  type RecordHeader,
} from '../format/record.js';
import { RecordLocation } from '../partition/record-location-index.js';
import { segmentFileName } from '../segments.js';
import { readPartitionLogState, readVote } from '../format/partition-log-state.js';

const slot = new RecordLocation();

/** A log record read during recovery, with its location. */
interface FoundRecord {
  readonly header: RecordHeader;
  readonly bytes: Uint8Array;
  readonly offset: number;
  readonly segment: number;
}

const describeRecordLocation = (record: FoundRecord): string =>
  `${segmentFileName(record.segment)} offset ${record.offset}`;

/**
 * Rebuilds one partition's log from its records during recovery. If a record is missing, it stops
 * applying records and keeps the reason. Old segments may have been deleted, so the partition's
 * first index is unknown until a record with the partition's metadata is read.
 */
export class PartitionLogRebuilder {
  private hasStateRecord = false;
  private started = false;
  private doubted: string | null = null;
  /**
   * Describes why some of this partition's records are missing, or null if none are. While it is
   * set, recovery skips the partition's records until it reaches a record with
   * `RECORD_FLAG_ALLOW_SEQUENCE_GAP`.
   */
  private loss: string | null = null;
  private termSeen = 0;
  /**
   * Reader for decoding log record bodies. It keeps a whole segment's data in memory, so it is an
   * instance field that is freed after recovery. A module-level reader would never be freed.
   */
  private readonly reader = new ByteReader(new Uint8Array(0));

  constructor(readonly log: PartitionLog) {}

  /**
   * True if recovery found no metadata record for this partition, so its members and first log
   * index are unknown.
   */
  get lacksStateRecord(): boolean {
    return !this.hasStateRecord;
  }

  /** Notes that a record of this partition has an intact header but a damaged body. */
  lose(header: RecordHeader, reason: string): void {
    this.log.sequence = header.sequence;
    this.started = true;
    this.doubted = null;
    this.loss ??= reason;
  }

  /**
   * Notes that some log records were lost and may have belonged to this partition. The suspicion is
   * dropped if the partition's next record has the expected sequence number, which proves that none
   * of its records are missing.
   */
  notePossibleLoss(reason: string): void {
    this.doubted ??= reason;
  }

  apply(record: FoundRecord): void {
    const { header } = record;
    const { log } = this;
    const isStanding = header.type === RecordType.standing;
    const restated = isStanding && (header.flags & RECORD_FLAG_ALLOW_SEQUENCE_GAP) !== 0;
    const expected = (log.sequence + 1) >>> 0;
    if (this.started && header.sequence !== expected && !restated) {
      this.fail(this.doubted ?? `records are missing before ${describeRecordLocation(record)}`);
    }
    log.sequence = header.sequence;
    this.started = true;
    this.doubted = null;
    if (restated) this.loss = null;
    if (header.type !== RecordType.truncate) {
      this.termSeen = Math.max(this.termSeen, header.term);
    }
    if (this.loss === null) this.applyRecord(record);
  }

  private applyRecord(record: FoundRecord): void {
    const { header } = record;
    const { log, reader } = this;
    const bodyAt = record.offset + RECORD_HEADER_BYTES;
    reader.reset(record.bytes, bodyAt, bodyAt + header.bodyBytes);
    switch (header.type) {
      case RecordType.entries:
      case RecordType.moved:
        this.applyEntries(record);
        break;
      case RecordType.truncate:
        log.replayTruncate(header.index);
        break;
      case RecordType.hardState:
        log.hardState = readVote(reader, header.term, header.index);
        break;
      case RecordType.standing:
        log.replayStanding(readPartitionLogState(reader, header.index, header.term));
        log.movedStanding(record.segment);
        this.hasStateRecord = true;
        break;
      default:
        this.fail(`a record of unknown type ${header.type} at ${describeRecordLocation(record)}`);
    }
  }

  private applyEntries(record: FoundRecord): void {
    const { header } = record;
    const { log } = this;
    if (header.type === RecordType.entries && this.hasStateRecord) {
      if (header.index > log.lastIndex() + 1) {
        const gap = `${log.lastIndex() + 1} … ${header.index - 1}`;
        this.fail(`entries ${gap} are missing at ${describeRecordLocation(record)}`);
        return;
      }
    }
    slot.first = header.index;
    slot.count = header.count;
    slot.segment = record.segment;
    slot.offset = record.offset;
    slot.length = RECORD_HEADER_BYTES + header.bodyBytes;
    if (header.type === RecordType.entries) log.replayEntries(slot, header.term);
    else log.replayMoved(slot, header.term);
    if (header.flags === RECORD_FLAG_SINGLE_TERM) return;
    for (const entry of readEntries(this.reader)) log.replayTerm(entry.index, entry.term);
  }

  /**
   * Completes the partition's recovery and discards the entries that follow any damage. Returns
   * true if new damage was found. The caller must then persist the partition's metadata, which
   * records the damage.
   */
  finish(): boolean {
    const { log } = this;
    if (!this.hasStateRecord) this.fail('the segments with its beginning are missing');
    const covered = log.slots.coveredFrom(log.firstIndex());
    if (covered < log.lastIndex()) {
      this.fail(`entries ${covered + 1} … ${log.lastIndex()} are in no segment`);
    }
    this.loss ??= this.doubted;
    if (this.loss === null) return false;
    this.discardUntrustedEntries(Math.min(covered, log.lastIndex()));
    log.damage ??= this.loss;
    if (log.deletion !== null) {
      // The lost records may have created the deleted partition again. Its files must then be
      // removed once more, and its stored term may be too low.
      log.deletion = 'started';
      log.damage = this.loss;
    }
    return true;
  }

  private fail(reason: string): void {
    this.loss ??= reason;
  }

  private discardUntrustedEntries(covered: number): void {
    const { log } = this;
    if (covered < log.snapshot().index || !this.hasStateRecord) log.restart(log.snapshot());
    else log.truncate(asLogIndex(covered));
    const { hardState } = log;
    log.hardState = {
      term: asRaftTerm(Math.max(hardState.term, this.termSeen)),
      vote: null,
      commit: asLogIndex(Math.min(hardState.commit, log.lastIndex())),
    };
  }
}

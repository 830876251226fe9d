import { invariant, asLogIndex, type LogIndex } from '@metad/foundation';
import type { Entry, HardState } from '../../../core/index.js';
import { writeEntries } from '../../../codec/index.js';
import type { PartitionLogWrite } from '../../log-port.js';
import type { WriteBatch } from './write-batch.js';
import type { BatchWriter } from './batch-writer.js';
import type { PartitionLog } from '../partition/partition-log.js';
import {
  RECORD_FLAG_SINGLE_TERM,
  RECORD_FLAG_ALLOW_SEQUENCE_GAP,
  RECORD_HEADER_BYTES,
  RecordHeader,
  RecordType,
  fillInLogRecordHeader,
} from '../format/record.js';
import { RecordLocation } from '../partition/record-location-index.js';
import { writePartitionLogState, writeVote } from '../format/partition-log-state.js';

/**
 * Size in bytes at which a run of entries is split into a new log record. Reading one entry
 * requires reading its whole record, so records are kept small.
 */
const RECORD_BYTES_MAX = 128 * 1024;
const RECORD_ENTRIES_MAX = 4096;
/** Upper bounds on the encoding overhead, used to reserve space in a batch. */
export const ENTRY_EXTRA_BYTES = 24;
const STANDING_BYTES = 512;
const NAME_BYTES = 256;

/**
 * Encodes a partition's changes as log records in the current write batch, and updates the
 * partition's in-memory state. The records of one `PartitionLogWrite` always go into the same batch,
 * so a crash keeps all of them or none. An encoding error leaves an incomplete record in the batch,
 * so the log then rejects all further writes.
 */
export class RecordEncoder {
  private readonly header = new RecordHeader();
  private readonly slot = new RecordLocation();

  constructor(private readonly writer: BatchWriter) {}

  write(log: PartitionLog, write: PartitionLogWrite): void {
    try {
      this.additions(log, write);
    } catch (fault) {
      throw this.writer.abort(fault);
    }
  }

  /**
   * Writes a log record with the partition's metadata: first and last index, snapshot, hard state
   * and the reason for any corruption. Set `restated` to true after corruption was found or
   * repaired. Recovery then tolerates missing records before this record.
   */
  writeStateRecord(log: PartitionLog, restated: boolean): void {
    try {
      this.standing(this.writer.batchWithRoom(confBytes(log) + STANDING_BYTES), log, restated);
    } catch (fault) {
      throw this.writer.abort(fault);
    }
  }

  /** Copies a record's entries to the end of the log, so that their old segment can be removed. */
  move(log: PartitionLog, entries: readonly Entry[]): void {
    try {
      const batch = this.writer.batchWithRoom(entriesBytesBound(entries));
      this.run(batch, log, entries, 0, entries.length, RecordType.moved);
      log.moved(this.slot);
    } catch (fault) {
      throw this.writer.abort(fault);
    }
  }

  private additions(log: PartitionLog, write: PartitionLogWrite): void {
    const batch = this.writer.batchWithRoom(writeBytesBound(write));
    if (write.snapshot !== null) {
      log.restart(write.snapshot);
      this.standing(batch, log, false);
    }
    if (write.entries.length > 0) this.entries(batch, log, write.entries);
    if (write.hardState !== null) {
      log.hardState = write.hardState;
      this.hardState(batch, log, write.hardState);
    }
  }

  private entries(batch: WriteBatch, log: PartitionLog, entries: readonly Entry[]): void {
    const first = (entries[0] as Entry).index;
    invariant(first <= log.lastIndex() + 1, 'new entries leave no hole');
    if (first <= log.lastIndex()) this.truncate(batch, log, asLogIndex(first - 1));
    log.append(entries, batch.number);
    let from = 0;
    let bytes = 0;
    for (let at = 0; at < entries.length; at += 1) {
      bytes += (entries[at] as Entry).data.length + ENTRY_EXTRA_BYTES;
      const full = bytes >= RECORD_BYTES_MAX || at - from + 1 === RECORD_ENTRIES_MAX;
      if (!full && at < entries.length - 1) continue;
      this.run(batch, log, entries, from, at + 1, RecordType.entries);
      log.slots.push(this.slot);
      from = at + 1;
      bytes = 0;
    }
  }

  private truncate(batch: WriteBatch, log: PartitionLog, last: LogIndex): void {
    log.truncate(last);
    const at = batch.writer.skip(RECORD_HEADER_BYTES);
    const { header } = this;
    this.begin(log, RecordType.truncate);
    header.index = last;
    fillInLogRecordHeader(batch.writer, at, header, batch.seed);
  }

  /**
   * Encodes the log entries [from, to) as one log record, and stores the record's disk location in
   * `this.slot`.
   */
  private run(
    batch: WriteBatch,
    log: PartitionLog,
    entries: readonly Entry[],
    from: number,
    to: number,
    type: number,
  ): void {
    const { header, slot } = this;
    const { writer } = batch;
    const offset = batch.end;
    const at = writer.skip(RECORD_HEADER_BYTES);
    writeEntries(writer, entries, from, to);
    const firstEntry = entries[from] as Entry;
    const lastTerm = (entries[to - 1] as Entry).term;
    this.begin(log, type);
    // Terms never decrease in a log. If the first and last entry have the same term, so do all
    // entries between them.
    header.flags = firstEntry.term === lastTerm ? RECORD_FLAG_SINGLE_TERM : 0;
    header.count = to - from;
    header.index = firstEntry.index;
    header.term = lastTerm;
    fillInLogRecordHeader(writer, at, header, batch.seed);
    slot.first = firstEntry.index;
    slot.count = to - from;
    slot.segment = batch.segment;
    slot.offset = offset;
    slot.length = batch.end - offset;
    log.footprint.add(slot.segment, slot.first);
  }

  private hardState(batch: WriteBatch, log: PartitionLog, hardState: HardState): void {
    const { header } = this;
    const at = batch.writer.skip(RECORD_HEADER_BYTES);
    writeVote(batch.writer, hardState);
    this.begin(log, RecordType.hardState);
    header.index = hardState.commit;
    header.term = hardState.term;
    fillInLogRecordHeader(batch.writer, at, header, batch.seed);
  }

  private standing(batch: WriteBatch, log: PartitionLog, restated: boolean): void {
    const { header } = this;
    const standing = log.standing();
    const at = batch.writer.skip(RECORD_HEADER_BYTES);
    writePartitionLogState(batch.writer, standing);
    this.begin(log, RecordType.standing);
    header.flags = restated ? RECORD_FLAG_ALLOW_SEQUENCE_GAP : 0;
    header.index = standing.last;
    header.term = standing.lastTerm;
    fillInLogRecordHeader(batch.writer, at, header, batch.seed);
    log.movedStanding(batch.segment);
  }

  private begin(log: PartitionLog, type: number): void {
    const { header } = this;
    log.sequence = (log.sequence + 1) >>> 0;
    header.type = type;
    header.flags = 0;
    header.count = 0;
    header.partition = log.partition;
    header.sequence = log.sequence;
    header.index = 0;
    header.term = 0;
  }
}

function entriesBytesBound(entries: readonly Entry[]): number {
  let bytes = RECORD_HEADER_BYTES * 2;
  for (let at = 0; at < entries.length; at += 1) {
    const entry = entries[at] as Entry;
    bytes += entry.data.length + ENTRY_EXTRA_BYTES;
    if (entry.change !== null) bytes += (entry.change.steps.length + 1) * NAME_BYTES;
  }
  const records = Math.ceil(bytes / RECORD_BYTES_MAX) + entries.length / RECORD_ENTRIES_MAX + 1;
  return bytes + records * RECORD_HEADER_BYTES;
}

function writeBytesBound(write: PartitionLogWrite): number {
  const standing = write.snapshot === null ? 0 : STANDING_BYTES + membersBytes(write.snapshot.conf);
  const hardState = write.hardState === null ? 0 : RECORD_HEADER_BYTES + NAME_BYTES;
  return standing + hardState + entriesBytesBound(write.entries);
}

const confBytes = (log: PartitionLog): number =>
  membersBytes(log.snapshotMeta.conf) + (log.damage?.length ?? 0) * 3;

function membersBytes(conf: PartitionLog['snapshotMeta']['conf']): number {
  const { voters, votersOutgoing, learners, learnersNext } = conf;
  const members = [voters, votersOutgoing, learners, learnersNext];
  return members.reduce((sum, names) => sum + names.length * NAME_BYTES, 0);
}

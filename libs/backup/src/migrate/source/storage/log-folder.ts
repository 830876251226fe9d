import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { realFileSystem } from '@metad/raft';
import { ByteCursor } from './byte-cursor.js';
import { readEntries, type LogEntry } from './encoding.js';
import { readLogRecord, RECORD_HEADER_BYTES } from './log-record.js';
import { ReadOnlyFile } from './read-only-file.js';
import { BATCH_RECORD_BYTES, Segment, SEGMENT_HEADER_BYTES, segmentName } from './segment.js';

/** The segment files of one node, which all its partitions share. */
export class LogFolder {
  private readonly openFiles = new Map<number, ReadOnlyFile>();

  constructor(
    private readonly path: string,
    private readonly salt: number,
  ) {}

  /** Returns the sequence numbers of the segments in ascending order. */
  listSegments(): number[] {
    const names = realFileSystem.list(this.path).filter((name) => /^\d{12}\.log$/.test(name));
    return names.sort().map((name) => Number.parseInt(name, 10));
  }

  pathOf(sequence: number): string {
    return join(this.path, segmentName(sequence));
  }

  readSegment(sequence: number): Segment {
    return new Segment(sequence, readFileSync(this.pathOf(sequence)), this.seedOf(sequence));
  }

  /** Reads only the header and the first batch record of a segment. */
  readSegmentStart(sequence: number): Segment {
    const length = SEGMENT_HEADER_BYTES + BATCH_RECORD_BYTES;
    const bytes = ReadOnlyFile.readStart(this.pathOf(sequence), length);
    return new Segment(sequence, bytes, this.seedOf(sequence));
  }

  /** Returns the entries of one record, after verifying its checksums again. */
  readEntriesAt(sequence: number, offset: number): LogEntry[] {
    const file = this.openFiles.get(sequence) ?? new ReadOnlyFile(this.pathOf(sequence));
    this.openFiles.set(sequence, file);
    const length = RECORD_HEADER_BYTES + file.read(offset, 4).readUInt32LE(0);
    const record = readLogRecord(file.read(offset, length), 0, this.seedOf(sequence));
    if (!record?.body) throw file.damageError(offset);
    return readEntries(new ByteCursor(record.body));
  }

  close(): void {
    for (const file of this.openFiles.values()) file.close();
    this.openFiles.clear();
  }

  /** Each segment has its own checksum seed, so the old records in a recycled file are invalid. */
  private seedOf(sequence: number): number {
    return (this.salt + Math.imul(sequence, 0x9e3779b1)) >>> 0;
  }
}

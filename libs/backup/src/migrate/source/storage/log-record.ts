import { crc32c } from '@node-rs/crc32';

export const RECORD_HEADER_BYTES = 36;

export const RECORD_TYPES = {
  /** Begins the records that one write stored. */
  batch: 1,
  /** Holds the entries from `index` on, and replaces any later entries. */
  entries: 2,
  /** Removes the entries after `index`. */
  truncate: 3,
  /** Holds a vote, and has the commit index in `index`. */
  hardState: 4,
  /** Holds a partition's bounds, snapshot metadata, hard state and known damage. */
  checkpoint: 5,
  /** Holds entries that were copied from an older segment. */
  moved: 6,
  /** Holds the offset up to which the segment was written when a sync began. */
  mark: 7,
} as const;

export interface LogRecord {
  readonly offset: number;
  readonly type: number;
  readonly flags: number;
  readonly partition: number;
  /** Counts the records of one partition modulo 2³², so that a lost record can be detected. */
  readonly sequence: number;
  readonly index: number;
  readonly bodyBytes: number;
  /** Null if the body is damaged or incomplete. */
  readonly body: Buffer | null;
}

/** Returns the record at `offset`, or null if there is no intact record header. */
export function readLogRecord(bytes: Buffer, offset: number, seed: number): LogRecord | null {
  const bodyAt = offset + RECORD_HEADER_BYTES;
  if (offset < 0 || bodyAt > bytes.length) return null;
  const header = bytes.subarray(offset, bodyAt - 4);
  if (crc32c(header, seed) !== bytes.readUInt32LE(bodyAt - 4)) return null;
  const bodyBytes = header.readUInt32LE(0);
  const body = bytes.subarray(bodyAt, bodyAt + bodyBytes);
  return {
    offset,
    type: header.readUInt8(4),
    flags: header.readUInt8(5),
    partition: header.readUInt32LE(8),
    sequence: header.readUInt32LE(12),
    index: header.readUIntLE(16, 6),
    bodyBytes,
    body: body.length === bodyBytes && crc32c(body) === header.readUInt32LE(28) ? body : null,
  };
}

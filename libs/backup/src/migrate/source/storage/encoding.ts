/* The encodings that the log, the archive and the snapshots of release 0.1 share. */
import type { ByteCursor } from './byte-cursor.js';
import type { ReadOnlyFile } from './read-only-file.js';

const ENTRY_KINDS = ['noop', 'command', 'conf'] as const;
export const FILE_HEADER_BYTES = 14;

export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: (typeof ENTRY_KINDS)[number];
  readonly data: Buffer;
}

export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly voters: readonly string[];
}

/** Reads a count, a first index, the kind, term and length of each entry, and then their data. */
export function readEntries(cursor: ByteCursor): LogEntry[] {
  const count = cursor.varint();
  if (count === 0) return [];
  const first = cursor.varint();
  const headers = Array.from({ length: count }, (_, at) => {
    const kind = ENTRY_KINDS[cursor.u8()];
    if (kind === undefined) throw new Error(`entry ${first + at} is of an unknown kind`);
    return { kind, term: cursor.varint(), length: cursor.varint() };
  });
  return headers.map(({ kind, term, length }, at) => ({
    index: first + at,
    term,
    kind,
    data: cursor.bytes(length),
  }));
}

export function readSnapshotMeta(cursor: ByteCursor): SnapshotMeta {
  const readNames = (): string[] => Array.from({ length: cursor.varint() }, () => cursor.string());
  const meta = { index: cursor.varint(), term: cursor.varint(), voters: readNames() };
  // The migration ignores the outgoing voters, both lists of learners and the flag `autoLeave`.
  for (let list = 0; list < 3; list += 1) readNames();
  cursor.skip(1);
  return meta;
}

/** Throws unless the file begins with `magic`, the u16 version 1 and the u32 partition. */
export function checkFileHeader(file: ReadOnlyFile, magic: string, partition: number): void {
  const header = file.read(0, FILE_HEADER_BYTES);
  const isExpected =
    header.toString('latin1', 0, 8) === magic &&
    header.readUInt16LE(8) === 1 &&
    header.readUInt32LE(10) === partition;
  if (!isExpected) throw file.damageError(0);
}

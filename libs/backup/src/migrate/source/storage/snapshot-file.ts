/*
 * A snapshot file has a header, followed by:
 *
 *     chunks   u32 length, u32 CRC32C, bytes
 *     footer   metadata, varint bytes, varint chunks, u32 CRC32C of the body, varint chunk lengths
 *     trailer  u32 length of the footer, u32 CRC32C of the footer
 */
import { crc32c } from '@node-rs/crc32';
import { ByteCursor } from './byte-cursor.js';
import { checkFileHeader, FILE_HEADER_BYTES, readSnapshotMeta } from './encoding.js';
import { ReadOnlyFile } from './read-only-file.js';

const CHUNK_HEADER_BYTES = 8;
const CHUNK_CHECKSUM_SEED = 0x6d65_7461;
const TRAILER_BYTES = 8;

export interface SnapshotFile {
  readonly path: string;
  readonly partition: number;
  readonly index: number;
}

export interface Snapshot {
  readonly index: number;
  readonly term: number;
  readonly body: Buffer;
}

/** Throws if a checksum does not match, or if the file is not the snapshot in its name. */
export function readSnapshotFile({ path, partition, index }: SnapshotFile): Snapshot {
  const file = new ReadOnlyFile(path);
  try {
    checkFileHeader(file, 'METADSNP', partition);
    const footer = readFooter(file);
    const meta = readSnapshotMeta(footer);
    if (meta.index !== index) throw new Error(`${path} holds the snapshot at entry ${meta.index}`);
    const body = Buffer.alloc(footer.varint());
    const chunkCount = footer.varint();
    const checksum = footer.u32();
    for (let chunk = 0, filled = 0; chunk < chunkCount; chunk += 1) {
      const offset = FILE_HEADER_BYTES + chunk * CHUNK_HEADER_BYTES + filled;
      filled += readChunk(file, offset, footer.varint()).copy(body, filled);
    }
    if (crc32c(body) !== checksum) throw file.damageError(FILE_HEADER_BYTES);
    return { index, term: meta.term, body };
  } finally {
    file.close();
  }
}

function readFooter(file: ReadOnlyFile): ByteCursor {
  const end = file.size - TRAILER_BYTES;
  const trailer = new ByteCursor(file.read(end, TRAILER_BYTES));
  const length = trailer.u32();
  const footer = file.read(end - length, length);
  if (length === 0 || crc32c(footer) !== trailer.u32()) throw file.damageError(end - length);
  return new ByteCursor(footer);
}

function readChunk(file: ReadOnlyFile, offset: number, length: number): Buffer {
  const header = new ByteCursor(file.read(offset, CHUNK_HEADER_BYTES));
  const chunk = file.read(offset + CHUNK_HEADER_BYTES, length);
  if (header.u32() === length && header.u32() === crc32c(chunk, CHUNK_CHECKSUM_SEED)) return chunk;
  throw file.damageError(offset);
}

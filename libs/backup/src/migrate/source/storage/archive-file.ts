/*
 * An archive file has a header and blocks of deflated entries. A block begins with three u32
 * values: the compressed size, the original size, and the CRC32C of both sizes and the body.
 */
import { promisify } from 'node:util';
import { inflateRaw } from 'node:zlib';
import { crc32c } from '@node-rs/crc32';
import { ByteCursor } from './byte-cursor.js';
import { checkFileHeader, FILE_HEADER_BYTES, readEntries, type LogEntry } from './encoding.js';
import { ReadOnlyFile } from './read-only-file.js';

const BLOCK_HEADER_BYTES = 12;
const BLOCK_BYTES_MAX = 64 * 1024 * 1024;
const inflate = promisify(inflateRaw);

export interface ArchiveFile {
  readonly path: string;
  readonly partition: number;
  readonly first: number;
  readonly last: number;
}

/** Yields the entries of each block. Throws unless the file holds the entries in its name. */
export async function* readArchiveFile({
  path,
  partition,
  first,
  last,
}: ArchiveFile): AsyncGenerator<readonly LogEntry[]> {
  const file = new ReadOnlyFile(path);
  try {
    checkFileHeader(file, 'METADARC', partition);
    let next = first;
    for (let offset = FILE_HEADER_BYTES; offset < file.size;) {
      const header = file.read(offset, BLOCK_HEADER_BYTES);
      const length = header.readUInt32LE(0);
      if (length > BLOCK_BYTES_MAX) throw file.damageError(offset);
      const body = file.read(offset + BLOCK_HEADER_BYTES, length);
      const checksum = crc32c(body, crc32c(header.subarray(0, 8)));
      if (checksum !== header.readUInt32LE(8)) throw file.damageError(offset);
      const inflated = await inflate(body, { maxOutputLength: BLOCK_BYTES_MAX });
      const entries = readEntries(new ByteCursor(inflated));
      if (entries[0]?.index !== next) throw file.damageError(offset);
      yield entries;
      next += entries.length;
      offset += BLOCK_HEADER_BYTES + length;
    }
    if (next !== last + 1) throw file.damageError(file.size);
  } finally {
    file.close();
  }
}

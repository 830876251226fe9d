import { asLogIndex, asPartitionId, type LogIndex, type PartitionId } from '@metad/foundation';
import { ByteReader, ByteWriter, readSnapshotMeta, writeSnapshotMeta } from '../../codec/index.js';
import type { DiskFile, FileSystem } from '../file-system-port.js';
import { checksum } from '../wal/format/checksum.js';
import { SnapshotCorruption, type StoredSnapshot } from '../snapshot-port.js';

/**
 * Snapshot file format, version 1: a header, the chunks, a footer that describes them, and a
 * trailer. All integers are little-endian.
 *
 *     "METADSNP" u16 version u32 partition
 *     chunk: u32 length, u32 CRC32C, bytes            (repeated)
 *     footer: meta, varint bytes, varint chunks, u32 CRC32C of the body, varint chunk lengths
 *     trailer: u32 footer length, u32 CRC32C of the footer
 *
 * The footer is written last, so a file that has one is complete.
 */
const SNAPSHOT_VERSION = 1;
export const SNAPSHOT_HEADER_BYTES = 14;
export const CHUNK_HEADER_BYTES = 8;
const TRAILER_BYTES = 8;
/** Seed of chunk checksums. It is not 0, so that a run of zeros does not parse as empty chunks. */
const CHUNK_SEED = 0x6d65_7461;
const MAGIC = Uint8Array.from('METADSNP', (letter) => letter.charCodeAt(0));

/** Pads a log index with zeros, so that file names sort in index order. */
export const padLogIndex = (value: number): string => String(value).padStart(15, '0');

export const snapshotFileName = (partition: PartitionId, index: number): string =>
  `p${partition}.${padLogIndex(index)}.snap`;

/** Parses a snapshot file name into partition and index. Returns null for any other name. */
export function parseSnapshotFileName(
  name: string,
): { partition: PartitionId; index: LogIndex } | null {
  const match = /^p(\d+)\.(\d+)\.snap$/.exec(name);
  if (match === null) return null;
  return { partition: asPartitionId(Number(match[1])), index: asLogIndex(Number(match[2])) };
}

/** Maximum size of a snapshot chunk, which must fit in one transport frame. */
export const SNAPSHOT_CHUNK_BYTES_MAX = 512 * 1024;
/** A chunk travels in one message, so the parts of a split chunk stay well below the limit. */
const SPLIT_CHUNK_BYTES = SNAPSHOT_CHUNK_BYTES_MAX / 4;

/** Splits a chunk that a file cannot hold. Others stay whole, so that a copy equals its source. */
export function splitOversizedChunk(chunk: Uint8Array): Uint8Array[] {
  if (chunk.length <= SNAPSHOT_CHUNK_BYTES_MAX) return [chunk];
  return Array.from({ length: Math.ceil(chunk.length / SPLIT_CHUNK_BYTES) }, (_, at) =>
    chunk.subarray(at * SPLIT_CHUNK_BYTES, (at + 1) * SPLIT_CHUNK_BYTES),
  );
}

export interface SnapshotFooter {
  readonly stored: StoredSnapshot;
  readonly chunkLengths: readonly number[];
}

export function encodeSnapshotHeader(partition: PartitionId): Uint8Array {
  const writer = new ByteWriter(SNAPSHOT_HEADER_BYTES);
  writer.raw(MAGIC);
  writer.u16(SNAPSHOT_VERSION);
  writer.u32(partition);
  return writer.copy();
}

export function encodeChunkHeader(bytes: Uint8Array): Uint8Array {
  const writer = new ByteWriter(CHUNK_HEADER_BYTES);
  writer.u32(bytes.length);
  writer.u32(checksum(bytes, 0, bytes.length, CHUNK_SEED));
  return writer.copy();
}

/** Encodes the footer of a snapshot file, followed by the footer's length and checksum. */
export function encodeSnapshotFooter(
  stored: StoredSnapshot,
  chunkLengths: readonly number[],
): Uint8Array {
  const writer = new ByteWriter(256 + chunkLengths.length * 3);
  writeSnapshotMeta(writer, stored.meta);
  writer.varint(stored.bytes);
  writer.varint(stored.chunks);
  writer.u32(stored.checksum);
  for (const length of chunkLengths) writer.varint(length);
  const { length } = writer;
  const sum = checksum(writer.view(), 0, length);
  writer.u32(length);
  writer.u32(sum);
  return writer.copy();
}

/** The path of a snapshot file, with the partition and index that its name declares. */
export interface SnapshotFileInfo {
  readonly path: string;
  readonly partition: PartitionId;
  readonly index: LogIndex;
}

/**
 * Reads the header and footer of a snapshot file. Throws `SnapshotCorruption` if they are damaged
 * or do not match the partition and index in the file name.
 */
export function readSnapshotFooter(
  file: DiskFile,
  { path, partition, index }: SnapshotFileInfo,
): SnapshotFooter {
  const fail = (what: string): never => {
    throw new SnapshotCorruption(`cannot use the snapshot file ${path}: ${what}`);
  };
  const size = file.size();
  const header = readAt(file, 0, SNAPSHOT_HEADER_BYTES) ?? fail('its header is missing');
  if (!MAGIC.every((byte, at) => header[at] === byte))
    fail('it does not begin with the snapshot signature');
  const headerReader = new ByteReader(header, MAGIC.length);
  const version = headerReader.u16();
  if (version !== SNAPSHOT_VERSION) fail(`its format version ${version} is not supported`);
  const of = headerReader.u32();
  if (of !== partition) fail(`it belongs to partition ${of}, which does not match its name`);
  const trailer =
    readAt(file, size - TRAILER_BYTES, TRAILER_BYTES) ?? fail('its trailer is missing');
  const trailerReader = new ByteReader(trailer);
  const length = trailerReader.u32();
  const body = readAt(file, size - TRAILER_BYTES - length, length) ?? fail('its footer is missing');
  if (checksum(body, 0, length) !== trailerReader.u32()) fail('its footer is damaged');
  const reader = new ByteReader(body);
  const meta = readSnapshotMeta(reader);
  if (meta.index !== index)
    fail(`it was taken at index ${meta.index}, which does not match its name`);
  const [bytes, chunks] = [reader.varint(), reader.varint()];
  const stored = { meta, bytes, chunks, checksum: reader.u32() };
  const chunkLengths = Array.from({ length: chunks }, () => reader.varint());
  return { stored, chunkLengths };
}

/** Opens a snapshot file and yields its verified chunks. Throws `SnapshotCorruption`. */
export function* readSnapshot(
  fileSystem: FileSystem,
  name: SnapshotFileInfo,
): Generator<Uint8Array> {
  const file = fileSystem.open(name.path, 'read');
  try {
    yield* readSnapshotChunks(file, name.path, readSnapshotFooter(file, name));
  } finally {
    file.close();
  }
}

/**
 * Yields the chunks of an open snapshot file. Throws `SnapshotCorruption` at a damaged chunk, or
 * after the last chunk if the checksum of the whole body does not match.
 */
export function* readSnapshotChunks(
  file: DiskFile,
  path: string,
  { chunkLengths, stored }: SnapshotFooter,
): Generator<Uint8Array> {
  let offset = SNAPSHOT_HEADER_BYTES;
  let sum = 0;
  for (let at = 0; at < chunkLengths.length; at += 1) {
    const chunk = readSnapshotChunkAt(file, offset);
    if (chunk === null || chunk.length !== chunkLengths[at]) {
      throw new SnapshotCorruption(`chunk ${at} is damaged in ${path}`);
    }
    yield chunk;
    offset += CHUNK_HEADER_BYTES + chunk.length;
    sum = checksum(chunk, 0, chunk.length, sum);
  }
  // The checksum of the whole body detects chunks that are intact but in the wrong position.
  if (sum !== stored.checksum) {
    throw new SnapshotCorruption(
      `the snapshot file ${path} is damaged: the checksum of its body does not match`,
    );
  }
}

/** Reads the snapshot chunk at `offset`. Returns null if the chunk is incomplete or damaged. */
export function readSnapshotChunkAt(file: DiskFile, offset: number): Uint8Array | null {
  const header = readAt(file, offset, CHUNK_HEADER_BYTES);
  if (header === null) return null;
  const reader = new ByteReader(header);
  const length = reader.u32();
  if (length > SNAPSHOT_CHUNK_BYTES_MAX) return null;
  const bytes = readAt(file, offset + CHUNK_HEADER_BYTES, length);
  if (bytes === null) return null;
  return checksum(bytes, 0, length, CHUNK_SEED) === reader.u32() ? bytes : null;
}

function readAt(file: DiskFile, offset: number, length: number): Uint8Array | null {
  if (offset < 0 || length < 0 || offset + length > file.size()) return null;
  const bytes = new Uint8Array(length);
  return file.read(bytes, offset) === length ? bytes : null;
}

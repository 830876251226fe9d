import { invariant } from '@metad/foundation';
import { ByteReader, ByteWriter } from '../../codec/index.js';
import type { DiskFile, FileSystem } from '../file-system-port.js';
import { checksum } from './format/checksum.js';
import { LOG_FORMAT_VERSION } from './format/record.js';

export const SEGMENT_HEADER_BYTES = 64;
const MAGIC = Uint8Array.from('METADLOG', (letter) => letter.charCodeAt(0));
const SUFFIX = '.log';

export const segmentFileName = (sequence: number): string =>
  `${String(sequence).padStart(12, '0')}${SUFFIX}`;

/** Parses the segment number from a file name. Returns null if the file is not a segment. */
function segmentNumber(name: string): number | null {
  const match = /^(\d{12})\.log$/.exec(name);
  return match === null ? null : Number(match[1]);
}

/** Returns the numbers of the segments in a directory, in ascending order. */
export const listSegments = (fileSystem: FileSystem, directory: string): number[] =>
  fileSystem
    .list(directory)
    .map(segmentNumber)
    .filter((number) => number !== null);

/** The fields of the 64-byte header of a segment file. */
interface SegmentHeader {
  readonly version: number;
  readonly sequence: number;
  readonly salt: number;
}

/** Encodes a segment header: magic, version, number, salt and CRC32C, zero-padded to 64 bytes. */
export function writeSegmentHeader(header: SegmentHeader): Uint8Array {
  const writer = new ByteWriter(SEGMENT_HEADER_BYTES);
  writer.raw(MAGIC);
  writer.u16(header.version);
  writer.u48(header.sequence);
  writer.u32(header.salt);
  writer.u32(checksum(writer.view(), 0, writer.length));
  writer.raw(new Uint8Array(SEGMENT_HEADER_BYTES - writer.length));
  return writer.copy();
}

/** Decodes a segment header of any format version. Returns null if the header is invalid. */
export function readSegmentHeader(bytes: Uint8Array): SegmentHeader | null {
  if (bytes.length < SEGMENT_HEADER_BYTES) return null;
  const reader = new ByteReader(bytes, MAGIC.length);
  const header = { version: reader.u16(), sequence: reader.u48(), salt: reader.u32() };
  if (checksum(bytes, 0, reader.offset) !== reader.u32()) return null;
  return MAGIC.every((byte, at) => bytes[at] === byte) ? header : null;
}

/** Returns true if a segment file was preallocated but never written. */
export function isBlankSegment(
  fileSystem: FileSystem,
  directory: string,
  sequence: number,
): boolean {
  const file = fileSystem.open(`${directory}/${segmentFileName(sequence)}`, 'read');
  try {
    const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
    return bytes.subarray(0, file.read(bytes, 0)).every((byte) => byte === 0);
  } finally {
    file.close();
  }
}

export interface Segment {
  readonly sequence: number;
  readonly file: DiskFile;
  /** Offset at which the segment's records end. The rest of the file is unused. */
  end: number;
  /**
   * True if the file may hold entries of which this process has no record: the file was written
   * before the log was opened, or was reused without being overwritten with zeros.
   */
  readonly hasUnknownContent?: boolean;
}

/** An obsolete segment file that is kept for reuse. */
interface SpareFile {
  readonly path: string;
  readonly file: DiskFile;
  readonly isZeroed: boolean;
}

/** Maximum number of removed segment files that are kept for reuse. */
const SPARES_MAX = 2;

/**
 * Manages the segment files of one log. The next segment is preallocated in the background, so that
 * switching to it is fast. A preallocated file keeps a temporary name until it is zero-filled and
 * fsynced.
 *
 * An obsolete full-size segment is kept and later renamed to become the next segment, which saves
 * zero-filling a new file. Its old records cannot be mistaken for new ones, because record header
 * checksums are seeded with the segment number. Once `zeroSpares` has been called, the used part of
 * such a file is overwritten with zeros, so that removed entries do not remain on disk.
 */
export class Segments {
  /**
   * Number of the oldest log segment that is still needed. It is stored in the header of every
   * write, so that recovery can detect missing segments.
   */
  neededFrom = 0;
  private readonly bySequence = new Map<number, Segment>();
  private prepared: { sequence: number; done: Promise<DiskFile> } | null = null;
  private oldest = 0;
  private newest: Segment | null = null;
  private readonly spares: SpareFile[] = [];
  private sparesMade = 0;
  private zeroesSpares = false;
  /** How much disk space the next segment's file holds. It is `none` if `prepare` found no space. */
  private preparedFile: 'none' | 'allocating' | 'allocated' = 'none';
  /** Number of the newest segment whose file was reused without being zeroed, or 0. */
  private newestUnzeroed = 0;

  constructor(
    private readonly fileSystem: FileSystem,
    readonly directory: string,
    readonly bytesPerSegment: number,
    readonly salt: number,
  ) {}

  /** Yields the segments, oldest first. */
  *all(): IterableIterator<Segment> {
    yield* this.bySequence.values();
  }

  get count(): number {
    return this.bySequence.size;
  }

  get bytesOnDisk(): number {
    let bytes = this.bytesAhead;
    for (const segment of this.bySequence.values()) bytes += segment.end;
    return bytes;
  }

  /** Number of bytes that the log can write without taking more space from the file system. */
  get unwrittenBytes(): number {
    const { newest, bytesPerSegment } = this;
    return this.bytesAhead + (newest === null ? 0 : Math.max(0, bytesPerSegment - newest.end));
  }

  /** Total size of the files that are ready to become segments. */
  private get bytesAhead(): number {
    return this.filesAhead * this.bytesPerSegment;
  }

  private get filesAhead(): number {
    return this.spares.length + (this.preparedFile === 'none' ? 0 : 1);
  }

  /**
   * Returns the number of files that are ready to become segments after segment `sequence`. The
   * result is negative if files are still missing for the segments up to `sequence`.
   */
  filesReadyAfter(sequence: number): number {
    return this.filesAhead - (sequence - (this.newest?.sequence ?? 0));
  }

  /** Returns the number of further files that fit into `freeBytes` of the file system. */
  filesFittingInto(freeBytes: number): number {
    const count = Math.floor(freeBytes / this.bytesPerSegment);
    return this.preparedFile === 'allocating' ? Math.max(0, count - 1) : count;
  }

  pathOf(sequence: number): string {
    return `${this.directory}/${segmentFileName(sequence)}`;
  }

  get(sequence: number): Segment {
    const segment = this.bySequence.get(sequence);
    invariant(segment !== undefined, 'a segment that is needed exists');
    return segment;
  }

  oldestSequence(): number {
    return this.oldest;
  }

  /** Adds an open segment to the log. Segments must be added in ascending order. */
  adopt(segment: Segment): void {
    if (this.bySequence.size === 0) this.oldest = segment.sequence;
    this.bySequence.set(segment.sequence, segment);
    this.newest = segment;
  }

  /**
   * Starts creating the next segment file in the background. If this fails, `take` retries when the
   * segment is needed.
   */
  prepare(sequence: number): Promise<DiskFile> {
    if (this.prepared?.sequence === sequence) return this.prepared.done;
    const done = this.makeFile(sequence);
    this.prepared = { sequence, done };
    done.catch(() => {
      // Failing to preallocate the next segment file is not fatal. `take` tries again when the
      // segment is needed, and throws if the error persists.
      if (this.prepared?.done === done) this.forgetPrepared();
    });
    return done;
  }

  private forgetPrepared(): void {
    this.prepared = null;
    this.preparedFile = 'none';
  }

  private async makeFile(sequence: number): Promise<DiskFile> {
    const spare = this.spares.pop();
    if (spare !== undefined) {
      this.preparedFile = 'allocated';
      if (!spare.isZeroed) this.newestUnzeroed = sequence;
      this.fileSystem.rename(spare.path, this.pathOf(sequence));
      await this.fileSystem.syncDirectory(this.directory);
      return spare.file;
    }
    // Do not start a file that cannot be completed. The attempt is repeated after every sync, and
    // would take the remaining space from snapshots and the archive.
    if (this.fileSystem.freeBytes(this.directory) < this.bytesPerSegment) {
      const message = `ENOSPC: no space left for a log segment of ${this.bytesPerSegment} bytes`;
      throw Object.assign(new Error(message), { code: 'ENOSPC' });
    }
    const temporary = `${this.directory}/prepared.tmp`;
    const file = this.fileSystem.open(temporary, 'create');
    try {
      this.preparedFile = 'allocating';
      await file.allocate(this.bytesPerSegment);
      this.preparedFile = 'allocated';
      this.fileSystem.rename(temporary, this.pathOf(sequence));
      await this.fileSystem.syncDirectory(this.directory);
      return file;
    } catch (fault) {
      file.close();
      this.fileSystem.remove(temporary);
      throw fault;
    }
  }

  /** Writes the header of the next segment and returns the segment, ready for its first batch. */
  async take(sequence: number): Promise<Segment> {
    const file = await this.prepare(sequence);
    this.forgetPrepared();
    file.write(writeSegmentHeader({ version: LOG_FORMAT_VERSION, sequence, salt: this.salt }), 0);
    const hasUnknownContent = sequence <= this.newestUnzeroed;
    const segment = { sequence, file, end: SEGMENT_HEADER_BYTES, hasUnknownContent };
    this.adopt(segment);
    return segment;
  }

  /** Deletes the spare files that hold old records, and zeroes all spare files from now on. */
  async zeroSpares(): Promise<void> {
    if (this.zeroesSpares) return;
    for (let spare = this.spares.at(-1); spare !== undefined; spare = this.spares.at(-1)) {
      this.fileSystem.remove(spare.path);
      this.spares.pop();
      spare.file.close();
    }
    await this.syncDirectory();
    this.zeroesSpares = true;
  }

  /**
   * Returns the number of the newest segment that may hold entries of which this process has no
   * record, or 0 if there is none. The result can be the prepared segment, which is not in use yet.
   */
  newestWithUnknownContent(): number {
    const segment = [...this.all()].findLast(({ hasUnknownContent }) => hasUnknownContent);
    const newest = Math.max(segment?.sequence ?? 0, this.newestUnzeroed);
    return newest >= this.oldest ? newest : 0;
  }

  /** Durably removes the oldest segment. The records that make it obsolete must be durable. */
  async dropOldest(): Promise<void> {
    const segment = this.get(this.oldest);
    const sparePath = this.retire(segment);
    this.bySequence.delete(segment.sequence);
    const next = this.bySequence.keys().next();
    invariant(next.done !== true, 'the segment being written is never dropped');
    this.oldest = next.value;
    if (sparePath !== null && this.zeroesSpares) return this.keepZeroed(sparePath, segment);
    if (sparePath !== null)
      this.spares.push({ path: sparePath, file: segment.file, isZeroed: false });
    await this.syncDirectory();
  }

  /** Renames a segment file for reuse and returns its new path, or deletes it and returns null. */
  private retire({ sequence, file, hasUnknownContent = false }: Segment): string | null {
    const path = this.pathOf(sequence);
    const isReusable =
      file.size() === this.bytesPerSegment && !(this.zeroesSpares && hasUnknownContent);
    if (isReusable && this.spares.length < SPARES_MAX) {
      this.sparesMade += 1;
      const spare = `${this.directory}/spare-${this.sparesMade}.tmp`;
      this.fileSystem.rename(path, spare);
      return spare;
    }
    this.fileSystem.remove(path);
    file.close();
    return null;
  }

  private async keepZeroed(path: string, { file, end }: Segment): Promise<void> {
    try {
      // The rename must be durable first, because recovery reports a zeroed segment as damage.
      await this.syncDirectory();
      await file.allocate(end);
      this.spares.push({ path, file, isZeroed: true });
    } catch (fault) {
      file.close();
      this.fileSystem.remove(path);
      throw fault;
    }
  }

  /** Syncs the log directory, which makes segment removals durable. */
  async syncDirectory(): Promise<void> {
    await this.fileSystem.syncDirectory(this.directory);
  }

  async close(): Promise<void> {
    const prepared = await this.prepared?.done.catch(() => null);
    prepared?.close();
    for (const spare of this.spares) spare.file.close();
    for (const segment of this.bySequence.values()) segment.file.close();
    this.bySequence.clear();
  }
}

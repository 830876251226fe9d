import type { PartitionId } from '@metad/foundation';
import type { SnapshotMeta } from '../../core/index.js';
import type { DiskFile, FileSystem } from '../file-system-port.js';
import { checksum } from '../wal/format/checksum.js';
import type { StoredSnapshot } from '../snapshot-port.js';
import {
  CHUNK_HEADER_BYTES,
  encodeChunkHeader,
  readSnapshotChunkAt,
  SNAPSHOT_CHUNK_BYTES_MAX,
  SNAPSHOT_HEADER_BYTES,
  encodeSnapshotFooter,
  encodeSnapshotHeader,
} from './snapshot-file.js';

/**
 * Number of bytes written between two fsyncs of a snapshot file. Syncing periodically keeps the
 * final fsync short.
 */
const SYNC_EVERY_BYTES = 8 * 1024 * 1024;

/** Writes one snapshot to a temporary file, chunk by chunk. */
export class SnapshotWriter {
  private readonly lengths: number[] = [];
  private offset = SNAPSHOT_HEADER_BYTES;
  private bytes = 0;
  private sum = 0;
  private unsynced = 0;

  private constructor(
    private readonly fileSystem: FileSystem,
    private readonly directory: string,
    private readonly temporary: string,
    private readonly file: DiskFile,
  ) {}

  static begin(
    fileSystem: FileSystem,
    directory: string,
    temporary: string,
    partition: PartitionId,
  ): SnapshotWriter {
    const file = fileSystem.open(`${directory}/${temporary}`, 'create');
    const writer = new SnapshotWriter(fileSystem, directory, temporary, file);
    writer.writeHeader(partition);
    return writer;
  }

  /** Reopens a partly written snapshot file and keeps its chunks up to the first damaged one. */
  static resume(
    fileSystem: FileSystem,
    directory: string,
    temporary: string,
    partition: PartitionId,
  ): SnapshotWriter {
    const file = fileSystem.open(`${directory}/${temporary}`, 'write');
    const writer = new SnapshotWriter(fileSystem, directory, temporary, file);
    // Rewrite the file header, because a crash may have lost it even though later chunks reached
    // the disk.
    writer.writeHeader(partition);
    for (;;) {
      const chunk = readSnapshotChunkAt(file, writer.offset);
      if (chunk === null) break;
      writer.count(chunk);
    }
    file.truncate(writer.offset);
    return writer;
  }

  /** Writes the file header. If the write fails, the file is closed and deleted. */
  private writeHeader(partition: PartitionId): void {
    try {
      this.file.write(encodeSnapshotHeader(partition), 0);
    } catch (error) {
      this.abandon(false);
      throw error;
    }
  }

  get chunks(): number {
    return this.lengths.length;
  }

  async add(chunk: Uint8Array): Promise<void> {
    if (chunk.length > SNAPSHOT_CHUNK_BYTES_MAX) {
      throw new RangeError(
        `a snapshot chunk of ${chunk.length} bytes exceeds the limit of ${SNAPSHOT_CHUNK_BYTES_MAX} bytes`,
      );
    }
    this.file.write(encodeChunkHeader(chunk), this.offset);
    this.file.write(chunk, this.offset + CHUNK_HEADER_BYTES);
    this.count(chunk);
    this.unsynced += chunk.length;
    if (this.unsynced < SYNC_EVERY_BYTES) return;
    this.unsynced = 0;
    await this.file.sync();
  }

  private count(chunk: Uint8Array): void {
    this.lengths.push(chunk.length);
    this.offset += CHUNK_HEADER_BYTES + chunk.length;
    this.bytes += chunk.length;
    this.sum = checksum(chunk, 0, chunk.length, this.sum);
  }

  /** Returns the size, count and checksum of the chunks written so far. */
  summary(meta: SnapshotMeta): StoredSnapshot {
    return { meta, bytes: this.bytes, chunks: this.chunks, checksum: this.sum };
  }

  /** Writes the footer, syncs the snapshot file, and durably renames it to `name`. */
  async publish(meta: SnapshotMeta, name: string): Promise<StoredSnapshot> {
    const stored = this.summary(meta);
    this.file.write(encodeSnapshotFooter(stored, this.lengths), this.offset);
    await this.file.sync();
    this.file.close();
    this.fileSystem.rename(`${this.directory}/${this.temporary}`, `${this.directory}/${name}`);
    await this.fileSystem.syncDirectory(this.directory);
    return stored;
  }

  /** Closes the unfinished snapshot file, and deletes it unless `keep` is set. */
  abandon(keep: boolean): void {
    this.file.close();
    if (!keep) this.fileSystem.remove(`${this.directory}/${this.temporary}`);
  }
}

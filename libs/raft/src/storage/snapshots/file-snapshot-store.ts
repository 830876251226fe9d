import { setImmediate as nextEventLoopTurn } from 'node:timers/promises';
import { RunningWrites, asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import type { SnapshotMeta } from '../../core/index.js';
import { realFileSystem } from '../disk/real-file-system.js';
import type { FileSystem } from '../file-system-port.js';
import {
  SnapshotCorruption,
  type IncomingSnapshot,
  type SnapshotStore,
  type StoredSnapshot,
} from '../snapshot-port.js';
import { IncomingSnapshotFile } from './incoming-snapshot-file.js';
import {
  CHUNK_HEADER_BYTES,
  padLogIndex,
  parseSnapshotFileName,
  readSnapshotChunkAt,
  readSnapshot,
  readSnapshotFooter,
  SNAPSHOT_HEADER_BYTES,
  snapshotFileName,
  splitOversizedChunk,
  type SnapshotFooter,
} from './snapshot-file.js';
import { SnapshotWriter } from './snapshot-writer.js';

/** Captures partition and index from the name of a complete, damaged or partly received snapshot. */
const ANY_SNAPSHOT_NAME = /^p(\d+)\.(\d+)\.(?:snap|snap\.damaged|.*\.part)$/;

/** Restoring this much of a snapshot takes a few milliseconds. */
const readBytesPerTurn = 128 * 1024;

interface SnapshotStoreOptions {
  /** The node's data directory. Snapshots are stored in its `snapshots/` subdirectory. */
  readonly directory: string;
  readonly fileSystem?: FileSystem;
  /** Lets other tasks run. By default, it waits for the next turn of the event loop. */
  readonly nextTurn?: () => Promise<void>;
}

/**
 * Opens the snapshot store of a data directory. The caller must already have created and locked the
 * directory by opening the log. Only snapshot headers and footers are checked here; damage in a
 * body is detected when the snapshot is read. A file with a damaged footer is renamed to
 * `<name>.damaged`, and the previous snapshot is used instead.
 */
export function openSnapshotStore(options: SnapshotStoreOptions): FileSnapshotStore {
  const { fileSystem = realFileSystem, directory, nextTurn = nextEventLoopTurn } = options;
  return new FileSnapshotStore(fileSystem, directory, nextTurn);
}

export class FileSnapshotStore implements SnapshotStore {
  private readonly directory: string;
  /** The log indexes of each partition's snapshots, in ascending order. */
  private readonly byPartition = new Map<PartitionId, LogIndex[]>();
  private readonly newest = new Map<PartitionId, StoredSnapshot>();
  /** The size in bytes of each snapshot file, by path. */
  private readonly sizes = new Map<string, number>();
  private readonly writes = new RunningWrites<{ partition: PartitionId; index: LogIndex }>();
  private isDirectorySynced = false;
  private temporaries = 0;
  private footer: { path: string; footer: SnapshotFooter } | null = null;
  /** Messages for the operator about snapshot files that could not be used. */
  readonly findings: string[] = [];

  constructor(
    private readonly fileSystem: FileSystem,
    dataDirectory: string,
    private readonly nextTurn: () => Promise<void>,
  ) {
    this.directory = `${dataDirectory}/snapshots`;
    fileSystem.ensureDirectory(this.directory);
    for (const name of fileSystem.list(this.directory)) {
      if (name.endsWith('.tmp')) fileSystem.remove(`${this.directory}/${name}`);
      const found = parseSnapshotFileName(name);
      if (found !== null) this.addIndex(found.partition, found.index);
    }
    for (const partition of this.byPartition.keys()) this.findNewest(partition);
  }

  private addIndex(partition: PartitionId, index: LogIndex): void {
    const indexes = this.byPartition.get(partition) ?? [];
    if (!indexes.includes(index)) indexes.push(index);
    indexes.sort((a, b) => a - b);
    this.byPartition.set(partition, indexes);
    const path = this.pathOf(partition, index);
    const file = this.fileSystem.open(path, 'read');
    this.sizes.set(path, file.size());
    file.close();
  }

  private findNewest(partition: PartitionId): void {
    const found = this.newestUpTo(partition, asLogIndex(Number.MAX_SAFE_INTEGER));
    if (found === null) this.newest.delete(partition);
    else this.newest.set(partition, found);
  }

  /** Renames a damaged snapshot file so that it is never used again but can still be examined. */
  markDamaged(partition: PartitionId, index: LogIndex, error: SnapshotCorruption): void {
    if (!this.indexes(partition).includes(index)) return;
    const path = this.pathOf(partition, index);
    this.findings.push(`${error.message}; the file was renamed with the suffix .damaged`);
    this.fileSystem.rename(path, `${path}.damaged`);
    this.forget(partition, index);
  }

  private pathOf(partition: PartitionId, index: number): string {
    return `${this.directory}/${snapshotFileName(partition, index)}`;
  }

  private footerOf(partition: PartitionId, index: LogIndex): SnapshotFooter {
    const path = this.pathOf(partition, index);
    if (this.footer?.path === path) return this.footer.footer;
    const file = this.fileSystem.open(path, 'read');
    try {
      const footer = readSnapshotFooter(file, { path, partition, index });
      this.footer = { path, footer };
      return footer;
    } finally {
      file.close();
    }
  }

  latest(partition: PartitionId): StoredSnapshot | null {
    return this.newest.get(partition) ?? null;
  }

  newestUpTo(partition: PartitionId, atMost: LogIndex): StoredSnapshot | null {
    for (;;) {
      const index = this.byPartition.get(partition)?.findLast((held) => held <= atMost);
      if (index === undefined) return null;
      try {
        return this.footerOf(partition, index).stored;
      } catch (error) {
        if (!(error instanceof SnapshotCorruption)) throw error;
        this.markDamaged(partition, index, error);
      }
    }
  }

  write(
    partition: PartitionId,
    meta: SnapshotMeta,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<StoredSnapshot> {
    const written = this.writeFile(partition, meta, chunks);
    return this.writes.track({ partition, index: meta.index }, written);
  }

  private async writeFile(
    partition: PartitionId,
    meta: SnapshotMeta,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<StoredSnapshot> {
    this.temporaries += 1;
    const temporary = `p${partition}.${this.temporaries}.tmp`;
    const writer = SnapshotWriter.begin(this.fileSystem, this.directory, temporary, partition);
    try {
      for await (const chunk of chunks) {
        for (const part of splitOversizedChunk(chunk)) await writer.add(part);
      }
      return await this.publish(writer, partition, meta);
    } catch (error) {
      writer.abandon(false);
      throw error;
    }
  }

  /** Completes a written or received snapshot and makes it visible. */
  async publish(
    writer: SnapshotWriter,
    partition: PartitionId,
    meta: SnapshotMeta,
  ): Promise<StoredSnapshot> {
    this.footer = null;
    const stored = await writer.publish(meta, snapshotFileName(partition, meta.index));
    this.footer = null;
    this.addIndex(partition, meta.index);
    if (meta.index >= (this.newest.get(partition)?.meta.index ?? 0)) {
      this.newest.set(partition, stored);
    }
    return stored;
  }

  /**
   * The file is read synchronously, so other tasks get a turn whenever the caller has processed
   * `readBytesPerTurn`. Otherwise the restore of a large partition would silence the node for seconds.
   */
  async *read(partition: PartitionId, index: LogIndex): AsyncGenerator<Uint8Array> {
    const path = this.pathOf(partition, index);
    let bytes = 0;
    for (const chunk of readSnapshot(this.fileSystem, { path, partition, index })) {
      if (bytes >= readBytesPerTurn) {
        await this.nextTurn();
        bytes = 0;
      }
      bytes += chunk.length;
      yield chunk;
    }
  }

  async readChunk(
    partition: PartitionId,
    index: LogIndex,
    chunk: number,
  ): Promise<Uint8Array | null> {
    const known = this.byPartition.get(partition)?.includes(index) ?? false;
    if (!known) return null;
    const path = this.pathOf(partition, index);
    const { chunkLengths } = this.footerOf(partition, index);
    if (chunk < 0 || chunk >= chunkLengths.length) return null;
    let offset = SNAPSHOT_HEADER_BYTES;
    for (const length of chunkLengths.slice(0, chunk)) offset += CHUNK_HEADER_BYTES + length;
    const file = this.fileSystem.open(path, 'read');
    try {
      const bytes = readSnapshotChunkAt(file, offset);
      if (bytes === null) throw new SnapshotCorruption(`chunk ${chunk} is damaged in ${path}`);
      return bytes;
    } finally {
      file.close();
    }
  }

  async receive(partition: PartitionId, snapshot: StoredSnapshot): Promise<IncomingSnapshot> {
    const { meta, checksum, chunks } = snapshot;
    const prefix = `p${partition}.`;
    const name = `${prefix}${padLogIndex(meta.index)}.${checksum.toString(16)}.${chunks}.part`;
    let writer: SnapshotWriter | null = null;
    for (const other of this.fileSystem.list(this.directory)) {
      if (!other.endsWith('.part') || !other.startsWith(prefix)) continue;
      if (other === name)
        writer = SnapshotWriter.resume(this.fileSystem, this.directory, name, partition);
      else this.fileSystem.remove(`${this.directory}/${other}`);
    }
    writer ??= SnapshotWriter.begin(this.fileSystem, this.directory, name, partition);
    return new IncomingSnapshotFile(this, writer, partition, snapshot);
  }

  indexes(partition: PartitionId): readonly LogIndex[] {
    return [...(this.byPartition.get(partition) ?? [])];
  }

  async prune(
    partition: PartitionId,
    keep: number,
    pinned: readonly LogIndex[] = [],
  ): Promise<void> {
    const indexes = this.indexes(partition);
    const older = indexes.slice(0, Math.max(0, indexes.length - keep));
    const dropped = older.filter((index) => !pinned.includes(index));
    if (dropped.length === 0) return;
    for (const index of dropped) this.remove(partition, index);
    await this.fileSystem.syncDirectory(this.directory);
  }

  async removeBefore(partition: PartitionId, index: LogIndex): Promise<void> {
    await this.writes.settled((write) => write.partition === partition && write.index < index);
    // A killed process may have renamed a snapshot without syncing the directory. That snapshot
    // must be durable before the older snapshots are deleted.
    if (!this.isDirectorySynced) await this.fileSystem.syncDirectory(this.directory);
    this.isDirectorySynced = true;
    for (const held of this.indexes(partition)) if (held < index) this.remove(partition, held);
    for (const name of this.fileSystem.list(this.directory)) {
      const match = ANY_SNAPSHOT_NAME.exec(name);
      if (match !== null && Number(match[1]) === partition && Number(match[2]) < index) {
        this.fileSystem.remove(`${this.directory}/${name}`);
      }
    }
    await this.fileSystem.syncDirectory(this.directory);
  }

  bytes(): number {
    let bytes = 0;
    for (const size of this.sizes.values()) bytes += size;
    return bytes;
  }

  private remove(partition: PartitionId, index: LogIndex): void {
    this.fileSystem.remove(this.pathOf(partition, index));
    this.forget(partition, index);
  }

  private forget(partition: PartitionId, index: LogIndex): void {
    const others = this.indexes(partition).filter((held) => held !== index);
    this.byPartition.set(partition, others);
    this.sizes.delete(this.pathOf(partition, index));
    this.footer = null;
    if (this.newest.get(partition)?.meta.index === index) this.findNewest(partition);
  }
}

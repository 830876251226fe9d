import { RunningWrites, invariant, asLogIndex } from '@metad/foundation';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import { ByteWriter } from '../../codec/index.js';
import type { Entry } from '../../core/index.js';
import { ArchiveCorruption, ArchiveGap } from '../archive-port.js';
import type {
  LogEntryArchive,
  ArchivedIndexRange,
  ArchiveFileRange,
  ArchiveStats,
} from '../archive-port.js';
import { realFileSystem } from '../disk/real-file-system.js';
import type { DiskFile, FileSystem } from '../file-system-port.js';
import {
  parseArchiveFileName,
  encodeArchiveHeader,
  archiveFileName,
  compressArchiveBlock,
  readArchiveFile,
  type ArchiveBlock,
  type ArchiveCodec,
} from './archive-file.js';

interface ArchiveOptions {
  /** The node's data directory. Archive files are stored in its `archive/` subdirectory. */
  readonly directory: string;
  readonly clock: Clock;
  /** How long entries stay in the archive: 'keep' for ever, or a time in milliseconds. */
  readonly retention: 'keep' | number;
  readonly fileSystem?: FileSystem;
  /** By default, blocks are compressed and decompressed on the thread pool. */
  readonly codec?: ArchiveCodec;
}

interface ArchivedFile extends ArchiveFileRange {
  readonly name: string;
  readonly bytes: number;
  /** Set when a read finds damage. The file is deleted once other files hold all its entries. */
  isDamaged?: true;
}

/**
 * Opens the archive of compacted log entries in a data directory. Opening modifies no file, because
 * the data directory is not locked yet at that point.
 */
export function openArchive(options: ArchiveOptions): FileArchive {
  return new FileArchive(options.fileSystem ?? realFileSystem, options);
}

/** An archive with one file per compaction, named `p<partition>.<first>-<last>.<time>.arc`. */
class FileArchive implements LogEntryArchive {
  private readonly directory: string;
  private readonly byPartition = new Map<PartitionId, ArchivedFile[]>();
  private readonly pruned = new Map<PartitionId, LogIndex>();
  /** The highest index passed to `removeThrough` for each partition. */
  private readonly removed = new Map<PartitionId, LogIndex>();
  private readonly writes = new RunningWrites<PartitionId>();
  private temporaries = 0;
  private hasRemovedTemporaryFiles = false;

  constructor(
    private readonly fileSystem: FileSystem,
    private readonly options: ArchiveOptions,
  ) {
    this.directory = `${options.directory}/archive`;
    for (const name of fileSystem.list(this.directory)) {
      const found = parseArchiveFileName(name);
      if (found === null) continue;
      const file = this.fileSystem.open(`${this.directory}/${name}`, 'read');
      const bytes = file.size();
      file.close();
      this.addFile(found.partition, { name, bytes, ...found });
    }
  }

  private addFile(partition: PartitionId, file: ArchivedFile): void {
    const files = this.filesOf(partition).filter(({ name }) => name !== file.name);
    files.push(file);
    files.sort((a, b) => a.first - b.first);
    this.byPartition.set(partition, files);
  }

  private filesOf(partition: PartitionId): readonly ArchivedFile[] {
    return this.byPartition.get(partition) ?? [];
  }

  lastIndex(partition: PartitionId): LogIndex {
    return asLogIndex(this.filesOf(partition).reduce((last, file) => Math.max(last, file.last), 0));
  }

  files(partition: PartitionId): readonly ArchiveFileRange[] {
    return this.filesOf(partition).filter(({ isDamaged }) => isDamaged !== true);
  }

  prunedThrough(partition: PartitionId): LogIndex {
    return asLogIndex(Math.max(this.pruned.get(partition) ?? 0, this.removed.get(partition) ?? 0));
  }

  ranges(partition: PartitionId): readonly ArchivedIndexRange[] {
    const ranges: { first: LogIndex; last: LogIndex }[] = [];
    for (const { first, last } of this.files(partition)) {
      const before = ranges.at(-1);
      if (before === undefined || first > before.last + 1) ranges.push({ first, last });
      else if (last > before.last) before.last = last;
    }
    return ranges;
  }

  write(
    partition: PartitionId,
    runs: AsyncIterable<readonly Entry[]>,
    time?: number,
  ): Promise<void> {
    return this.writes.track(partition, this.writeFile(partition, toBlocks(runs), time));
  }

  private async writeFile(
    partition: PartitionId,
    blocks: AsyncIterable<ArchiveBlock>,
    time?: number,
  ): Promise<void> {
    this.removeTemporaryFiles();
    this.temporaries += 1;
    const temporary = `${this.directory}/p${partition}.${this.temporaries}.tmp`;
    const file = this.fileSystem.open(temporary, 'create');
    let unfinished = temporary;
    try {
      const written = await this.writeBlocks(file, partition, blocks);
      file.close();
      if (written === null) {
        this.fileSystem.remove(temporary);
        return;
      }
      const writtenAt = Math.max(0, Math.floor(time ?? this.options.clock.now()));
      const name = archiveFileName({ partition, writtenAt, ...written });
      this.fileSystem.rename(temporary, `${this.directory}/${name}`);
      if (this.filesOf(partition).every((held) => held.name !== name)) {
        unfinished = `${this.directory}/${name}`;
      }
      await this.fileSystem.syncDirectory(this.directory);
      this.addFile(partition, { name, writtenAt, ...written });
    } catch (error) {
      file.close();
      this.fileSystem.remove(unfinished);
      throw error;
    }
    this.removeReplacedFiles(partition);
  }

  /** Deletes the damaged files whose entries are all stored in other files. */
  private removeReplacedFiles(partition: PartitionId): void {
    for (const file of this.filesOf(partition).filter(({ isDamaged }) => isDamaged)) {
      const isReplaced = this.ranges(partition).some(
        ({ first, last }) => first <= file.first && file.last <= last,
      );
      if (isReplaced) this.removeFile(partition, file);
    }
  }

  private removeFile(partition: PartitionId, file: ArchivedFile): void {
    this.fileSystem.remove(`${this.directory}/${file.name}`);
    this.byPartition.set(
      partition,
      this.filesOf(partition).filter((other) => other !== file),
    );
  }

  /** Deletes temporary files that a previous process left in the archive directory. */
  private removeTemporaryFiles(): void {
    if (this.hasRemovedTemporaryFiles) return;
    this.fileSystem.ensureDirectory(this.directory);
    for (const name of this.fileSystem.list(this.directory)) {
      if (name.endsWith('.tmp')) this.fileSystem.remove(`${this.directory}/${name}`);
    }
    this.hasRemovedTemporaryFiles = true;
  }

  private async writeBlocks(
    file: DiskFile,
    partition: PartitionId,
    blocks: AsyncIterable<ArchiveBlock>,
  ): Promise<{ first: LogIndex; last: LogIndex; bytes: number } | null> {
    const header = encodeArchiveHeader(partition);
    file.write(header, 0);
    let offset = header.length;
    let first: LogIndex | null = null;
    let last = asLogIndex(0);
    const scratch = new ByteWriter();
    const removed = this.removed.get(partition) ?? 0;
    for await (const { entries, stored } of blocks) {
      const run = entries.filter(({ index }) => index > removed);
      const [head] = run;
      if (head === undefined) continue;
      invariant(first === null || head.index === last + 1, 'an archive file has no holes');
      first ??= head.index;
      last = asLogIndex(head.index + run.length - 1);
      const isUnchanged = stored !== undefined && run.length === entries.length;
      const parts = isUnchanged
        ? stored
        : [await compressArchiveBlock(run, scratch, this.options.codec)];
      for (const part of parts) {
        file.write(part, offset);
        offset += part.length;
      }
    }
    if (first === null) return null;
    await file.sync();
    return { first, last, bytes: offset };
  }

  async *read(partition: PartitionId, from: LogIndex): AsyncGenerator<readonly Entry[]> {
    let next: number = from;
    for (;;) {
      // Look up each file when it is needed, because files are added and deleted during a read.
      const later = this.filesOf(partition).filter(({ last }) => last >= next);
      const found = later.find(({ first, isDamaged }) => first <= next && !isDamaged) ?? later[0];
      if (found === undefined) break;
      if (found.first > next) throw new ArchiveGap(partition, asLogIndex(next), found.first);
      for await (const { entries } of this.readBlocks(partition, found)) {
        const wanted = entries.filter((entry) => entry.index >= next);
        if (wanted.length === 0) continue;
        next += wanted.length;
        yield wanted;
      }
    }
    if (next === from || next <= (this.removed.get(partition) ?? 0)) {
      throw new ArchiveGap(partition, asLogIndex(next), null);
    }
  }

  /** Yields the blocks of a file. Deleting the file does not interrupt a read that has begun. */
  private async *readBlocks(
    partition: PartitionId,
    archived: ArchivedFile,
  ): AsyncGenerator<ArchiveBlock> {
    const path = `${this.directory}/${archived.name}`;
    const file = this.fileSystem.open(path, 'read');
    try {
      yield* readArchiveFile(file, { ...archived, path, partition }, this.options.codec);
    } catch (error) {
      if (error instanceof ArchiveCorruption) archived.isDamaged = true;
      throw error;
    } finally {
      file.close();
    }
  }

  removeThrough(partition: PartitionId, index: LogIndex): Promise<void> {
    if (index > (this.removed.get(partition) ?? 0)) this.removed.set(partition, index);
    return this.writes.track(partition, this.removeEntries(partition, index));
  }

  private async removeEntries(partition: PartitionId, index: LogIndex): Promise<void> {
    await this.writes.settled((written) => written === partition);
    this.removeTemporaryFiles();
    // Delete whole files first, because cutting a file needs free space.
    for (const file of this.filesOf(partition)) {
      if (file.last <= index) this.removeFile(partition, file);
    }
    for (const file of this.filesOf(partition).filter(({ first }) => first <= index)) {
      // An interrupted call may already have written this copy. The new copy has the same name and
      // replaces the earlier copy.
      await this.writeFile(partition, this.intactBlocks(partition, file), file.writtenAt);
      this.removeFile(partition, file);
    }
    await this.fileSystem.syncDirectory(this.directory);
  }

  /** Yields the blocks that precede any damage in a file, or none if the file has been deleted. */
  private async *intactBlocks(
    partition: PartitionId,
    file: ArchivedFile,
  ): AsyncGenerator<ArchiveBlock> {
    if (!this.filesOf(partition).includes(file)) return;
    try {
      yield* this.readBlocks(partition, file);
    } catch (error) {
      if (!(error instanceof ArchiveCorruption)) throw error;
    }
  }

  async removePartition(partition: PartitionId): Promise<void> {
    await this.writes.settled((written) => written === partition);
    this.removeTemporaryFiles();
    for (const file of this.filesOf(partition)) this.removeFile(partition, file);
    this.pruned.delete(partition);
    this.removed.delete(partition);
    await this.fileSystem.syncDirectory(this.directory);
  }

  async prune(): Promise<number> {
    const { retention, clock } = this.options;
    if (retention === 'keep') return 0;
    // A retention of 0 also deletes the files that have a time in the future.
    const oldest = retention === 0 ? Infinity : clock.now() - retention;
    let removed = 0;
    for (const [partition, files] of this.byPartition) {
      for (const file of files.filter(({ writtenAt }) => writtenAt < oldest)) {
        this.removeFile(partition, file);
        if (file.last > this.prunedThrough(partition)) this.pruned.set(partition, file.last);
        removed += 1;
      }
    }
    if (removed > 0) await this.fileSystem.syncDirectory(this.directory);
    return removed;
  }

  stats(partition?: PartitionId): ArchiveStats {
    const lists = partition === undefined ? this.byPartition.values() : [this.filesOf(partition)];
    let files = 0;
    let bytes = 0;
    for (const list of lists) {
      files += list.length;
      for (const file of list) bytes += file.bytes;
    }
    return { files, bytes };
  }
}

async function* toBlocks(runs: AsyncIterable<readonly Entry[]>): AsyncGenerator<ArchiveBlock> {
  for await (const entries of runs) yield { entries };
}

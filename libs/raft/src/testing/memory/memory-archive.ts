import { RunningWrites, asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import type { Entry } from '../../core/index.js';
import {
  ArchiveGap,
  type LogEntryArchive,
  type ArchivedIndexRange,
  type ArchiveFileRange,
  type ArchiveStats,
} from '../../storage/archive-port.js';

const RUN_ENTRIES = 64;

/** An in-memory archive for tests and demonstrations. Its entries never expire. */
export class MemoryArchive implements LogEntryArchive {
  private readonly held = new Map<PartitionId, Map<number, Entry>>();
  private readonly removed = new Map<PartitionId, LogIndex>();
  private readonly writes = new RunningWrites<PartitionId>();

  private indexes(partition: PartitionId): number[] {
    return [...(this.held.get(partition)?.keys() ?? [])].sort((a, b) => a - b);
  }

  lastIndex(partition: PartitionId): LogIndex {
    return asLogIndex(this.indexes(partition).at(-1) ?? 0);
  }

  ranges(partition: PartitionId): readonly ArchivedIndexRange[] {
    const ranges: { first: LogIndex; last: LogIndex }[] = [];
    for (const at of this.indexes(partition)) {
      const index = asLogIndex(at);
      const before = ranges.at(-1);
      if (before === undefined || index > before.last + 1) {
        ranges.push({ first: index, last: index });
      } else {
        before.last = index;
      }
    }
    return ranges;
  }

  files(partition: PartitionId): readonly ArchiveFileRange[] {
    return this.ranges(partition).map((range) => ({ ...range, writtenAt: 0 }));
  }

  prunedThrough(partition: PartitionId): LogIndex {
    return this.removed.get(partition) ?? asLogIndex(0);
  }

  write(partition: PartitionId, runs: AsyncIterable<readonly Entry[]>): Promise<void> {
    return this.writes.track(partition, this.copy(partition, runs));
  }

  private async copy(partition: PartitionId, runs: AsyncIterable<readonly Entry[]>): Promise<void> {
    const entries: Entry[] = [];
    for await (const run of runs) entries.push(...run);
    const held = this.held.get(partition) ?? new Map<number, Entry>();
    this.held.set(partition, held);
    for (const entry of entries) {
      if (entry.index > this.prunedThrough(partition)) held.set(entry.index, entry);
    }
  }

  async *read(partition: PartitionId, from: LogIndex): AsyncGenerator<readonly Entry[]> {
    const entries = this.indexes(partition)
      .filter((index) => index >= from)
      .map((index) => this.held.get(partition)?.get(index) as Entry);
    let next: number = from;
    for (let at = 0; at < entries.length; at += RUN_ENTRIES) {
      const run: Entry[] = [];
      for (const entry of entries.slice(at, at + RUN_ENTRIES)) {
        if (entry.index !== next) {
          if (run.length > 0) yield run;
          throw new ArchiveGap(partition, asLogIndex(next), entry.index);
        }
        run.push(entry);
        next += 1;
      }
      yield run;
    }
    if (next === from) throw new ArchiveGap(partition, from, null);
  }

  async prune(): Promise<number> {
    return 0;
  }

  async removeThrough(partition: PartitionId, index: LogIndex): Promise<void> {
    if (index > this.prunedThrough(partition)) this.removed.set(partition, index);
    for (const held of this.indexes(partition)) {
      if (held <= index) this.held.get(partition)?.delete(held);
    }
  }

  async removePartition(partition: PartitionId): Promise<void> {
    await this.writes.settled((written) => written === partition);
    this.held.delete(partition);
    this.removed.delete(partition);
  }

  stats(partition?: PartitionId): ArchiveStats {
    const partitions = partition === undefined ? [...this.held.keys()] : [partition];
    return { files: partitions.flatMap((id) => this.files(id)).length, bytes: 0 };
  }
}

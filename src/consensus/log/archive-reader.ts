import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { ArchiveGap, type LogEntryArchive, type Entry } from '@metad/raft';

/** Maximum number of open archive readers. Beyond it, the least recently used one is closed. */
const readersMax = 16;

interface Reader {
  readonly partition: PartitionId;
  readonly runs: AsyncGenerator<readonly Entry[]>;
  /** The log index at which the reader's next batch of entries starts. */
  next: LogIndex;
  /**
   * The batch that was read last. It is kept because a caller may consume only part of it and
   * return for the rest.
   */
  run: readonly Entry[];
}

/**
 * Reads committed entries from the log archive in batches. A log replay uses it for old entries
 * that have been compacted out of the Raft log.
 */
export class ArchiveReader {
  /**
   * The readers that no call is using, least recently used first. A partition has several if
   * callers read it at different positions.
   */
  private idle: Reader[] = [];
  /** The number of replicas that have been deleted since the process started. */
  private deletions = 0;

  constructor(private readonly archive: LogEntryArchive) {}

  /**
   * Returns a batch of consecutive entries that starts at `from`, or null if the archive lacks that
   * entry.
   */
  async read(partition: PartitionId, from: LogIndex): Promise<readonly Entry[] | null> {
    const own = this.idle.filter((reader) => reader.partition === partition);
    for (const { run, next } of own) {
      if (next - run.length <= from && from < next) return run.slice(from - next);
    }
    const reader = own.find(({ next }) => next === from) ?? {
      partition,
      runs: this.archive.read(partition, from),
      next: from,
      run: [],
    };
    this.idle = this.idle.filter((other) => other !== reader);
    const { deletions } = this;
    try {
      const step = await reader.runs.next();
      const run: readonly Entry[] = step.done === true ? [] : step.value;
      const last = run.at(-1);
      if (last === undefined) return null;
      if (deletions !== this.deletions) {
        // The reader's file may have been deleted during the read, so the reader is not kept.
        await reader.runs.return(undefined);
        return run;
      }
      reader.next = asLogIndex(last.index + 1);
      reader.run = run;
      this.idle.push(reader);
      if (this.idle.length > readersMax) await this.idle.shift()?.runs.return(undefined);
      return run;
    } catch (error) {
      if (error instanceof ArchiveGap) return null;
      throw error;
    }
  }

  /** Closes the readers of pruned files, whose disk space is not freed while they are open. */
  closeDeleted(): Promise<void> {
    return this.closeWhere(
      ({ partition, next }) => next - 1 <= this.archive.prunedThrough(partition),
    );
  }

  /** Closes the readers of a partition whose replica has been deleted. */
  close(partition: PartitionId): Promise<void> {
    this.deletions += 1;
    return this.closeWhere((reader) => reader.partition === partition);
  }

  private async closeWhere(isObsolete: (reader: Reader) => boolean): Promise<void> {
    const obsolete = this.idle.filter(isObsolete);
    this.idle = this.idle.filter((reader) => !obsolete.includes(reader));
    for (const { runs } of obsolete) await runs.return(undefined);
  }
}

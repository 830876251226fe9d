import { asLogIndex, type PartitionId } from '@metad/foundation';
import type { Entry, LogEntryArchive } from '@metad/raft';
import { fileEntriesMax, type LastLogEntryPosition } from './replayed-partition.js';
import { splitBySize } from './split-by-size.js';

export const ARCHIVE_FILE_BYTES_MAX = 4 * 1024 * 1024;
/** A reader of an archive file decodes one block at a time. */
const blockBytesMax = 256 * 1024;

/** Numbers new entries of one partition, and collects them for the next file of an archive. */
export class ArchiveAppender {
  private entries: Entry[] = [];
  private bytes = 0;

  constructor(
    private readonly partition: PartitionId,
    /** The position of the next appended entry. */
    public next: LastLogEntryPosition,
  ) {}

  isFull(bytesMax: number): boolean {
    return this.entries.length >= fileEntriesMax || this.bytes >= bytesMax;
  }

  append(data: Uint8Array): Entry {
    const { index, term } = this.next;
    const entry: Entry = { index, term, kind: 'command', data, change: null };
    this.next = { index: asLogIndex(index + 1), term };
    this.entries.push(entry);
    this.bytes += data.length;
    return entry;
  }

  async flush(archive: LogEntryArchive): Promise<void> {
    const { entries } = this;
    this.entries = [];
    this.bytes = 0;
    if (entries.length > 0) await archive.write(this.partition, blocksOf(entries));
  }
}

async function* blocksOf(entries: readonly Entry[]): AsyncGenerator<readonly Entry[]> {
  yield* splitBySize(entries, blockBytesMax, ({ data }) => data.length);
}

import type { AppliedEntry } from '@metad/eventsourcing';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { ProjectionLogEntrySource, ProjectionLogReader } from '../processor/entry-source.js';
import type { WholeReadPorts } from './whole-read-ports.js';

/** How long the writer waits for another node before it turns to the other partitions. */
const replyMsMax = 100;
/** Delay before a partition is read again after none of its replicas has answered. */
const retryMs = 1_000;

interface RemoteRead {
  readonly after: LogIndex;
  readonly entries: Promise<readonly AppliedEntry[]>;
  isSettled: boolean;
}

/**
 * Supplies the sole writer with the entries of all partitions. A slow or unavailable replica delays
 * only its own partition: the read then returns no entries, and `reread` is called later.
 */
export class SoleWriterSource implements Omit<ProjectionLogEntrySource, 'onAdvance'> {
  /** Follows the remote partitions and reads ahead, without moving the table writer's position. */
  private readonly follower: ProjectionLogReader = { readerType: 'tables', replayOwner: null };
  private readonly reads = new Map<PartitionId, RemoteRead>();
  private readonly unsubscribe: () => void;
  private isClosed = false;

  constructor(
    private readonly ports: Pick<WholeReadPorts, 'source' | 'isUnreachable'>,
    private readonly clock: Clock,
    partitions: readonly PartitionId[],
    private readonly reread: (partition: PartitionId) => void,
  ) {
    this.unsubscribe = ports.source.onAdvance(reread);
    for (const partition of partitions) ports.source.follow?.(partition, this.follower);
  }

  close(): void {
    this.isClosed = true;
    this.unsubscribe();
    this.ports.source.release?.(this.follower);
  }

  head(partition: PartitionId): LogIndex {
    return this.ports.source.head(partition);
  }

  isReplayed(partition: PartitionId, after: LogIndex): boolean {
    return this.ports.source.isReplayed?.(partition, after) === true;
  }

  keepAfter(partition: PartitionId, index: LogIndex, reader: ProjectionLogReader): void {
    for (const one of [reader, this.follower]) this.ports.source.keepAfter?.(partition, index, one);
  }

  /** Reads entries beyond the table writer's position. The entries in between stay in memory. */
  async readAhead(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
  ): Promise<readonly AppliedEntry[]> {
    const count = Math.min(entriesMax, this.head(partition) - after);
    return count > 0 ? this.read(partition, after, count, this.follower) : [];
  }

  async read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    reader?: ProjectionLogReader,
  ): Promise<readonly AppliedEntry[]> {
    const { source } = this.ports;
    let read = this.reads.get(partition);
    if (read?.after !== after) {
      const entries = source
        .read(partition, after, entriesMax, reader)
        .catch((error: unknown) => this.retryLater(partition, error));
      if (source.isLocal?.(partition) !== false) return entries;
      read = { after, entries, isSettled: false };
      this.reads.set(partition, read);
      await this.waitBriefly(partition, read);
    }
    if (!read.isSettled) return [];
    this.reads.delete(partition);
    return (await read.entries).slice(0, entriesMax);
  }

  private waitBriefly(partition: PartitionId, read: RemoteRead): Promise<void> {
    return new Promise((resolve) => {
      let isLate = false;
      const cancel = this.clock.after(replyMsMax, () => {
        isLate = true;
        resolve();
      });
      const settle = (): void => {
        read.isSettled = true;
        cancel();
        resolve();
        if (isLate && !this.isClosed) this.reread(partition);
      };
      read.entries.then(settle, settle);
    });
  }

  private retryLater(partition: PartitionId, error: unknown): readonly AppliedEntry[] {
    if (!this.ports.isUnreachable(error)) throw error;
    this.clock.after(retryMs, () => void (this.isClosed || this.reread(partition)));
    return [];
  }
}

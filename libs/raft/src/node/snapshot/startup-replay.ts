import { invariant, asLogIndex } from '@metad/foundation';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { Entry } from '../../core/index.js';
import type { RecoveredPartition } from '../../storage/log-port.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import type { Partition } from '../partition/partition.js';
import { replayLog, ReplayGap } from '../replay-log.js';

interface BacklogHost {
  /** Called at startup when a partition's state machine has applied the log up to `index`. */
  onInstalled(partition: Partition, index: LogIndex): void;
  onFailed(partition: Partition, error: unknown): void;
}

interface Backlog {
  readonly partition: Partition;
  readonly to: LogIndex;
}

type SnapshotChunks = AsyncIterable<Uint8Array>;

/**
 * Brings each partition's state machine up to date at startup, by applying the committed log
 * entries that Raft already counts as applied. A state machine lacks such entries in two cases:
 *
 * - A background thread (the replayer) is still applying them.
 * - Its latest snapshot was damaged, so an older snapshot was restored.
 *
 * While a partition catches up, its state is `installing`. It votes and appends entries, but
 * entries that are committed meanwhile wait until the catch-up ends. If the replayer fails, this
 * class applies the missing entries in the main thread.
 */
export class StartupReplay {
  private shared: ReadonlyMap<PartitionId, LogIndex> = new Map();
  private readonly waiting: Backlog[] = [];
  private isWorking = false;
  private isStopped = false;

  constructor(
    private readonly options: RaftNodeOptions,
    private readonly limits: NodeLimits,
    private readonly host: BacklogHost,
  ) {}

  /** Decides which partitions have their log entries applied by a background thread at startup. */
  share(found: Iterable<RecoveredPartition>): void {
    const sound = [...found].filter(({ state }) => state === 'sound');
    this.shared = this.options.replayer?.share(sound) ?? this.shared;
  }

  /**
   * Returns the last log index that the background thread applies for this partition at startup.
   * Returns null if the main thread applies all of the partition's entries.
   */
  sharedTo(partition: PartitionId): LogIndex | null {
    return this.shared.get(partition) ?? null;
  }

  /** Starts catching the partition's state machine up to index `to`. */
  begin(partition: Partition, to: LogIndex): void {
    partition.state = 'installing';
    this.waiting.push({ partition, to });
    if (!this.isWorking) void this.processBacklogs();
  }

  stop(): void {
    this.isStopped = true;
    this.options.replayer?.close();
  }

  /**
   * Brings the state machines of the waiting partitions up to date, in order. The background thread
   * applies one partition's log and returns a snapshot. The main thread loads that snapshot while
   * the background thread works on the next partition. At most two such snapshots are therefore in
   * memory.
   */
  private async processBacklogs(): Promise<void> {
    this.isWorking = true;
    let installed = Promise.resolve();
    for (let next = this.waiting.shift(); next !== undefined; next = this.waiting.shift()) {
      const chunks = await this.replayInBackground(next);
      await installed;
      installed = next.partition.trackTask(this.install(next, chunks));
    }
    this.isWorking = false;
    this.options.replayer?.close();
  }

  private isCancelled({ state }: Partition): boolean {
    return this.isStopped || state === 'stopped';
  }

  private async replayInBackground({ partition, to }: Backlog): Promise<SnapshotChunks | null> {
    const { id, appliedIndex } = partition;
    const { replayer } = this.options;
    if (replayer === undefined || this.sharedTo(id) !== to) return null;
    if (this.isCancelled(partition)) return null;
    try {
      return await replayer.replay({ partition: id, from: appliedIndex, to });
    } catch (error) {
      if (!this.isCancelled(partition)) this.reportReplay(id, error);
      return null;
    }
  }

  /**
   * Loads `chunks`, the snapshot that the background thread built from the partition's log. If that
   * snapshot is missing or damaged, applies the log entries in the main thread instead. Errors are
   * reported to `onFailed`.
   */
  private async install(backlog: Backlog, chunks: SnapshotChunks | null): Promise<void> {
    const { partition, to } = backlog;
    if (this.isCancelled(partition)) return;
    try {
      if (chunks === null || !(await this.restoreSnapshot(backlog, chunks)))
        await this.replayInMainThread(backlog);
      if (!this.isStopped) this.host.onInstalled(partition, to);
    } catch (error) {
      if (!this.isStopped) this.host.onFailed(partition, error);
    }
  }

  /**
   * Loads a snapshot from the background replay thread into the partition's state machine. If the
   * snapshot is damaged, returns false and leaves the state machine unchanged.
   */
  private async restoreSnapshot(
    { partition, to }: Backlog,
    chunks: SnapshotChunks,
  ): Promise<boolean> {
    const { id, machine, stored, replica } = partition;
    const term = stored.termAt(to);
    invariant(term !== null, 'the entries after the snapshot must be in the log');
    try {
      await machine.restore({ index: to, term, conf: replica.status().conf }, chunks);
      this.reportReplay(id, null);
      return true;
    } catch (error) {
      this.reportReplay(id, error);
      return false;
    }
  }

  private async replayInMainThread(backlog: Backlog): Promise<void> {
    const { partition, to } = backlog;
    const { clock, turns } = this.options;
    let turnStartedAt = clock.monotonic();
    const pause = async (): Promise<void> => {
      await new Promise<void>((resolve) => turns.next(resolve));
      turnStartedAt = clock.monotonic();
    };
    const pauseInBatch = async ({ index }: Entry): Promise<void> => {
      await pause();
      if (this.isCancelled(partition)) throw new ReplayGap(asLogIndex(index + 1));
    };
    try {
      await replayLog(partition.machine, {
        read: (from) => this.readEntries(backlog, from),
        through: to,
        // Entries with costly checks are small but slow to apply, so one batch can take very long.
        // The replay therefore also yields the event loop within a batch.
        afterEntry: (entry) =>
          clock.monotonic() - turnStartedAt >= this.limits.applyMsPerTurn
            ? pauseInBatch(entry)
            : undefined,
        afterBatch: pause,
      });
    } catch (error) {
      if (!(error instanceof ReplayGap && this.isCancelled(partition))) throw error;
    }
  }

  /** Yields the entries of the backlog. The iteration ends early if the catch-up is cancelled. */
  private *readEntries({ partition, to }: Backlog, from: LogIndex): Generator<readonly Entry[]> {
    const end = asLogIndex(to + 1);
    for (let next = from; next < end && !this.isCancelled(partition);) {
      const entries = partition.stored.entries(next, end, this.limits.committedBytesMax);
      if (entries === null) return;
      next = asLogIndex(next + entries.length);
      yield entries;
    }
  }

  private reportReplay(partition: PartitionId, fault: unknown): void {
    if (!this.isStopped) this.options.onReplayed?.(partition, fault);
  }
}

import { invariant, logIndex } from '@metad/foundation';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { RecoveredPartition } from '../../storage/log-port.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import type { Partition } from '../partition/partition.js';

interface BacklogHost {
  /** Called when the state machine has caught up to `index`. */
  onInstalled(partition: Partition, index: LogIndex): void;
  onFailed(partition: Partition, error: unknown): void;
}

interface Backlog {
  readonly partition: Partition;
  readonly to: LogIndex;
}

type Image = AsyncIterable<Uint8Array>;

/**
 * Catches state machines up to their Raft core's applied index at startup. A state machine is
 * behind if the replayer applies its entries, or if the latest snapshot was damaged and an older
 * one was restored. Meanwhile the partition is `installing`: it votes and appends, but applies no
 * new entries. If the replayer fails, this class applies the entries itself.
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

  /** Asks the replayer which partitions it replays. */
  share(found: Iterable<RecoveredPartition>): void {
    const sound = [...found].filter(({ state }) => state === 'sound');
    this.shared = this.options.replayer?.share(sound) ?? this.shared;
  }

  /** Returns the last index that the replayer applies for a partition, or null if it skips it. */
  sharedTo(partition: PartitionId): LogIndex | null {
    return this.shared.get(partition) ?? null;
  }

  /** Starts catching the partition's state machine up to index `to`. */
  begin(partition: Partition, to: LogIndex): void {
    partition.state = 'installing';
    this.waiting.push({ partition, to });
    if (!this.isWorking) void this.work();
  }

  stop(): void {
    this.isStopped = true;
    this.options.replayer?.close();
  }

  /** Restores one snapshot while the replayer builds the next, so at most two are in memory. */
  private async work(): Promise<void> {
    this.isWorking = true;
    let installed = Promise.resolve();
    for (let next = this.waiting.shift(); next !== undefined; next = this.waiting.shift()) {
      const image = await this.replayed(next);
      await installed;
      installed = this.install(next, image);
    }
    this.isWorking = false;
    this.options.replayer?.close();
  }

  private async replayed({ partition: { id, appliedIndex }, to }: Backlog): Promise<Image | null> {
    const { replayer } = this.options;
    if (replayer === undefined || this.sharedTo(id) !== to || this.isStopped) return null;
    try {
      return await replayer.replay({ partition: id, from: appliedIndex, to });
    } catch (error) {
      this.reportReplay(id, error);
      return null;
    }
  }

  /** Restores the replayed state, or applies the entries directly. Errors go to `onFailed`. */
  private async install(backlog: Backlog, image: Image | null): Promise<void> {
    const { partition, to } = backlog;
    try {
      if (image === null || !(await this.takeOver(backlog, image))) await this.applyHere(backlog);
      if (!this.isStopped) this.host.onInstalled(partition, to);
    } catch (error) {
      if (!this.isStopped) this.host.onFailed(partition, error);
    }
  }

  /** Restores a replayed snapshot. Returns false, with the state unchanged, if it is damaged. */
  private async takeOver({ partition, to }: Backlog, image: Image): Promise<boolean> {
    const { id, machine, stored, replica } = partition;
    const term = stored.termAt(to);
    invariant(term !== null, 'the entries after the snapshot must be in the log');
    try {
      await machine.restore({ index: to, term, conf: replica.status().conf }, image);
      this.reportReplay(id, null);
      return true;
    } catch (error) {
      this.reportReplay(id, error);
      return false;
    }
  }

  private async applyHere({ partition: { machine, stored }, to }: Backlog): Promise<void> {
    const { turns } = this.options;
    while (machine.appliedIndex() < to && !this.isStopped) {
      const from = logIndex(machine.appliedIndex() + 1);
      const entries = stored.entries(from, logIndex(to + 1), this.limits.committedBytesMax);
      invariant(entries !== null, 'entries to apply are in the log');
      for (const entry of entries) machine.apply(entry, undefined);
      await new Promise<void>((resolve) => turns.next(resolve));
    }
  }

  private reportReplay(partition: PartitionId, fault: unknown): void {
    if (!this.isStopped) this.options.onReplayed?.(partition, fault);
  }
}

import { invariant, asLogIndex } from '@metad/foundation';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { SnapshotMeta } from '../../core/index.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import type { Partition } from '../partition/partition.js';
import { pinnedSnapshots } from '../retention/snapshot-pins.js';
import type { StateSnapshot } from '../state-machine-port.js';

/**
 * Number of snapshots kept on disk per partition. The previous snapshot is kept so that a backup
 * can finish copying it.
 */
const snapshotsKept = 2;

/** The state of a partition at one index, captured but not yet written. */
interface Capture {
  readonly meta: SnapshotMeta;
  readonly image: StateSnapshot;
}

const isRunning = ({ state }: Partition): boolean => state === 'running' || state === 'quiet';

/**
 * Takes snapshots of partitions that have applied enough entries, a few at a time, and then
 * compacts their logs. Compaction keeps trailing entries for slow followers. Up to `lagEntriesMax`,
 * it also keeps what subscribers still need, and what a peer needs to catch up from a snapshot.
 */
export class SnapshotWriter {
  private readonly queue: (() => Promise<void>)[] = [];
  /** For each partition with queued snapshots, resolves when all are written or have failed. */
  private readonly pending = new Map<Partition, Promise<void>>();
  private writing = 0;
  failures = 0;
  taken = 0;

  constructor(
    private readonly options: RaftNodeOptions,
    private readonly limits: NodeLimits,
  ) {}

  maybeTake(partition: Partition): void {
    if (partition.snapshotting) return;
    if (partition.isAtFutureHorizon && this.isFutureBaseDue(partition)) {
      this.takeNow(partition).catch(() => undefined);
    } else if (this.isDue(partition)) {
      // A failure is counted, and the snapshot is retried after more entries have been applied.
      const capture = () => (isRunning(partition) ? this.capture(partition) : null);
      this.enqueue(partition, capture).catch(() => undefined);
    }
  }

  /** Captures the partition's state at once, and resolves when the snapshot is durable. */
  async takeNow(partition: Partition): Promise<void> {
    if (!isRunning(partition)) {
      throw new Error(`the replica of partition ${partition.id} is ${partition.state}`);
    }
    const capture = this.capture(partition);
    await this.enqueue(partition, () => capture);
  }

  async written(partition: Partition): Promise<void> {
    await this.pending.get(partition);
  }

  /** Writes a captured state to the snapshot store, and releases the state. */
  async store(partition: PartitionId, meta: SnapshotMeta, image: StateSnapshot): Promise<void> {
    try {
      await this.options.snapshots.write(partition, meta, this.inSlices(image.chunks()));
    } finally {
      image.release();
    }
  }

  /**
   * Returns true if a snapshot should be taken at the future horizon that was just applied. Such a
   * snapshot later becomes the base without a replay. It is taken only if it costs no more than the
   * entries since the snapshot that serves the previous horizon.
   */
  private isFutureBaseDue({ id, machine, appliedIndex, snapshotEntriesWorth }: Partition): boolean {
    const previous = machine.futureHorizons?.().at(-2) ?? machine.horizonIndex?.() ?? 0;
    const start = this.options.snapshots.indexes(id).findLast((index) => index <= previous) ?? 0;
    return appliedIndex - start >= snapshotEntriesWorth && !this.options.log.isStorageFull();
  }

  /**
   * Returns true if this node should take a snapshot of the partition now. The partition's voters
   * take their snapshots at different log indexes, so that they are not all busy at the same time.
   */
  private isDue(partition: Partition): boolean {
    const { appliedIndex, snapshotIndex, snapshotEntriesWorth } = partition;
    const pause = Math.max(this.limits.snapshotEntries, snapshotEntriesWorth);
    if (appliedIndex < Math.max(snapshotIndex + pause, partition.snapshotRetry)) return false;
    const { voters } = partition.replica.status().conf;
    const turn = Math.floor(appliedIndex / Math.ceil(pause / voters.length)) % voters.length;
    return voters[turn] === this.options.self || appliedIndex >= snapshotIndex + 2 * pause;
  }

  private enqueue(partition: Partition, capture: () => Capture | null): Promise<void> {
    const written = new Promise<void>((resolve, reject) => {
      this.queue.push(() => this.take(partition, capture).then(resolve, reject));
    });
    const settled = Promise.allSettled([this.pending.get(partition), written]).then(() => {
      if (this.pending.get(partition) !== settled) return;
      this.pending.delete(partition);
      partition.snapshotting = false;
    });
    this.pending.set(partition, settled);
    partition.snapshotting = true;
    this.next();
    return written;
  }

  private next(): void {
    if (this.writing >= this.limits.snapshotWritesMax) return;
    const job = this.queue.shift();
    if (job === undefined) return;
    this.writing += 1;
    void job().finally(() => {
      this.writing -= 1;
      this.next();
    });
  }

  private async take(partition: Partition, capture: () => Capture | null): Promise<void> {
    try {
      const captured = capture();
      if (captured === null) return;
      await this.write(partition, captured);
      this.taken += 1;
    } catch (error) {
      this.failures += 1;
      const pause = Math.ceil(this.limits.snapshotEntries / 10);
      partition.snapshotRetry = asLogIndex(partition.appliedIndex + pause);
      throw error;
    }
  }

  private async write(partition: Partition, { meta, image }: Capture): Promise<void> {
    const { log, snapshots } = this.options;
    await this.store(partition.id, meta, image);
    if (partition.state === 'installing' || partition.state === 'stopped') return;
    // Skip compaction if a newer snapshot from the leader was installed while this snapshot was
    // being written.
    if (meta.index <= partition.snapshotIndex) return;
    const catchingUp = this.reviewCatchUps(partition, meta.index);
    log.compact(partition.id, meta, this.compactableTo(partition, meta.index, catchingUp));
    partition.snapshotIndex = meta.index;
    partition.replica.compacted();
    const pinned = [...pinnedSnapshots(partition, this.options), ...catchingUp];
    await snapshots.prune(partition.id, snapshotsKept, pinned);
  }

  /**
   * Returns the index from which each peer in `sentSnapshots` continues: that of its snapshot, and
   * later that of its last entry. Forgets the peers that have caught up, do not respond or lag by
   * more than `lagEntriesMax`, and all peers if the disk is full.
   */
  private reviewCatchUps(partition: Partition, snapshotAt: LogIndex): LogIndex[] {
    const { sentSnapshots, replica } = partition;
    const { trailingEntries, lagEntriesMax } = this.limits;
    const indexes: LogIndex[] = [];
    for (const [peer, sent] of sentSnapshots ?? []) {
      const { match = 0, recentActive = false } = replica.status().progress.get(peer) ?? {};
      const index = asLogIndex(Math.max(sent, match));
      const isBehind = match < Math.max(sent, snapshotAt - trailingEntries);
      const isAffordable = index >= snapshotAt - lagEntriesMax && !this.options.log.isStorageFull();
      if (recentActive && isBehind && isAffordable) indexes.push(index);
      else sentSnapshots?.delete(peer);
    }
    return indexes;
  }

  private capture(partition: Partition): Capture {
    const { conf, applied } = partition.replica.status();
    const { appliedIndex: index } = partition;
    const term = partition.stored.termAt(index);
    invariant(index === applied && term !== null, 'a snapshot must be taken at the applied index');
    const image = partition.machine.capture();
    partition.snapshotEntriesWorth = image.entriesWorth ?? 0;
    return { meta: { index, term, conf }, image };
  }

  private compactableTo(
    partition: Partition,
    snapshotAt: LogIndex,
    catchingUp: readonly LogIndex[],
  ): LogIndex {
    const { trailingEntries, lagEntriesMax, snapshotEntries } = this.limits;
    const compacted = partition.stored.firstIndex() - 1;
    let upTo = Math.min(snapshotAt - trailingEntries, ...catchingUp);
    for (const held of partition.holds?.values() ?? []) upTo = Math.min(upTo, held - 1);
    upTo = Math.max(upTo, snapshotAt - lagEntriesMax, compacted);
    // Snapshots at future horizons can follow each other closely. Compacting after each one would
    // write many small archive files, whose entries a trim may be about to remove.
    const isFutureBase = partition.machine.futureHorizons?.().includes(snapshotAt) === true;
    if (isFutureBase && upTo - compacted < snapshotEntries) upTo = compacted;
    return asLogIndex(Math.min(upTo, snapshotAt));
  }

  /** Splits snapshot data into chunks of limited size, and yields to other work between them. */
  private async *inSlices(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    const { snapshotChunkBytes: bytesMax } = this.limits;
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length; at += bytesMax) {
        yield chunk.subarray(at, Math.min(at + bytesMax, chunk.length));
        await this.pause();
      }
    }
  }

  private pause(): Promise<void> {
    const { turns, clock } = this.options;
    const { snapshotPauseMs } = this.limits;
    return new Promise((resolve) => {
      if (snapshotPauseMs === 0) turns.next(resolve);
      else clock.after(snapshotPauseMs, resolve);
    });
  }
}

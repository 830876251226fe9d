/**
 * Removes the history that a replica no longer has to keep, and keeps a base: a snapshot at the
 * index up to which history is removed, from which every later entry can be replayed.
 *
 * Two things end history. The horizon is part of the replicated state, and nothing up to it may
 * remain in any file. The archive's retention period is a setting of this node, and only removes
 * archive files. For each partition the keeper:
 *
 * 1. makes the base durable, by replay or by copying it from a peer;
 * 2. removes the snapshots that precede the base;
 * 3. purges the entries up to the horizon from the log, regardless of slow readers;
 * 4. removes the archived entries up to the base.
 *
 * Invariants:
 * - An entry is removed only when a durable snapshot at or after it exists.
 * - Each step follows from the files that exist, so a crash leaves only surplus data.
 * - One base is made at a time, so at most one additional state machine is in memory.
 */
import { asLogIndex, BackgroundPacer, backoffMs } from '@metad/foundation';
import type { LogIndex, NodeName, PartitionId } from '@metad/foundation';
import type { SnapshotMeta } from '../../core/index.js';
import { SnapshotCorruption } from '../../storage/snapshot-port.js';
import type { NodeLimits, RaftNodeOptions, RetentionOptions } from '../node-options.js';
import type { Partition } from '../partition/partition.js';
import type { RetentionStatus } from '../raft-node-port.js';
import { replayLog, ReplayGap } from '../replay-log.js';
import type { SnapshotManager } from '../snapshot/snapshot-manager.js';
import { confAt, holdsEntries, isKnownConf, readEntries } from './base-replay.js';
import type { BaseOffer, BaseTransfer } from './base-transfer.js';
import { oldestEntry } from './snapshot-pins.js';

/** Maximum number of partitions that one pass trims. */
const partitionsPerPassMax = 64;
/** Maximum pause between two trimming passes, and between two attempts to trim one partition. */
const pauseMsMax = 60_000;
/** Pause after a failed purge of the log, as a multiple of `trimIntervalMs`. */
const purgeRetryIntervals = 10;

/** The parts of the Raft node that the base keeper uses. */
interface KeeperHost {
  readonly partitions: ReadonlyMap<PartitionId, Partition>;
  readonly snapshots: SnapshotManager;
  readonly transfer: BaseTransfer;
  livePeers(): readonly NodeName[];
  /** Returns the number of entries that the node has applied since it started. */
  appliedCount(): number;
}

/** The progress of trimming in one partition since this process started. */
interface Progress {
  /** The horizon up to which the log's segment files have been purged. */
  purgedThrough: LogIndex;
  /** The horizon of the latest purge that was started. */
  purgingThrough: LogIndex;
  /** The time at which that purge may be repeated. Infinity while the purge is in progress. */
  purgeAgainAt: number;
  /** The number of consecutive attempts that failed or ended without a base. */
  failures: number;
  retryAt: number;
  attemptedAt: number;
}

/** A partition whose snapshots have been trimmed, and whose entries are still to be removed. */
interface PreparedTrim {
  readonly partition: Partition;
  readonly horizon: LogIndex;
  /** The index up to which the archive is trimmed. */
  readonly through: LogIndex;
  /** False if the partition needs a base that could not be obtained. */
  readonly isComplete: boolean;
}

const ZERO = asLogIndex(0);

export class BaseKeeper {
  private readonly progress = new WeakMap<Partition, Progress>();
  private nextPassAt = 0;
  private readonly pacer = new BackgroundPacer(pauseMsMax);
  private isWorking = false;
  private isStopped = false;

  constructor(
    private readonly options: RaftNodeOptions,
    private readonly retention: RetentionOptions,
    private readonly limits: NodeLimits,
    private readonly host: KeeperHost,
  ) {}

  tick(): void {
    const now = this.options.clock.monotonic();
    if (this.isWorking || this.isStopped || now < this.nextPassAt) return;
    this.nextPassAt = now + this.limits.trimIntervalMs;
    const isResting = this.pacer.isResting(now, this.host.appliedCount());
    const mayWork = !isResting || this.options.log.isStorageFull();
    const due: Partition[] = [];
    for (const partition of this.host.partitions.values()) {
      // After a rest, only the latest horizon gets a base. Snapshots that were taken in advance
      // for the earlier horizons would be wasted, so a resting node takes none.
      partition.wantsFutureBases =
        mayWork && (partition.machine.futureHorizons?.().length ?? 0) > 0;
      if (mayWork && this.isDue(partition, now)) due.push(partition);
    }
    if (due.length === 0) return;
    due.sort((a, b) => this.progressOf(a).attemptedAt - this.progressOf(b).attemptedAt);
    this.isWorking = true;
    void this.pass(due.slice(0, partitionsPerPassMax)).finally(() => (this.isWorking = false));
  }

  stop(): void {
    this.isStopped = true;
  }

  status(partition: Partition): RetentionStatus {
    const indexes = this.options.snapshots.indexes(partition.id);
    const start = this.historyStart(partition);
    const purgedThrough = this.progress.get(partition)?.purgedThrough ?? 0;
    const entriesRemovedThrough = oldestEntry(partition, this.options) - 1;
    return {
      horizon: horizonOf(partition),
      base: indexes.findLast((index) => index <= start) ?? ZERO,
      removedThrough: asLogIndex(
        Math.min(purgedThrough, entriesRemovedThrough, indexes[0] ?? Infinity),
      ),
    };
  }

  private isDue(partition: Partition, now: number): boolean {
    if (!this.canWorkOn(partition)) return false;
    const horizon = horizonOf(partition);
    if (horizon === 0 && this.retention.archiveMs === undefined) return false;
    const { retryAt, purgingThrough, purgeAgainAt } = this.progressOf(partition);
    if (now < retryAt && horizon <= partition.pendingBase) return false;
    if (this.expiredThrough(partition) > 0) return true;
    const { base, removedThrough } = this.status(partition);
    const isAwaitingPurge = purgingThrough >= horizon && now < purgeAgainAt;
    if (removedThrough < horizon && !isAwaitingPurge) return true;
    return partition.machine.horizonIndex !== undefined && base < this.historyStart(partition);
  }

  private canWorkOn({ state }: Partition): boolean {
    return !this.isStopped && (state === 'running' || state === 'quiet');
  }

  /** Returns the index at which the partition's base belongs. */
  private historyStart(partition: Partition): LogIndex {
    const horizon = horizonOf(partition);
    if (this.retention.archiveMs === undefined) return horizon;
    const removed = oldestEntry(partition, this.options) - 1;
    return asLogIndex(Math.max(horizon, removed));
  }

  /** Returns the last index of the leading archive files that have expired, or 0. */
  private expiredThrough({ id, appliedIndex }: Partition): LogIndex {
    const { archive, archiveMs } = this.retention;
    if (archive === null || archiveMs === undefined) return ZERO;
    const oldest = this.options.clock.now() - archiveMs;
    let through = ZERO;
    for (const { last, writtenAt } of archive.files(id)) {
      if (writtenAt >= oldest || last > appliedIndex) break;
      if (last > through) through = last;
    }
    return through;
  }

  /**
   * Makes the bases one after another, and then removes the entries of all partitions together.
   * Partitions share the log's files, so each separate purge would copy the entries of the others.
   * Never rejects.
   */
  private async pass(partitions: readonly Partition[]): Promise<void> {
    const { clock, log } = this.options;
    const startedAt = clock.monotonic();
    const prepared: PreparedTrim[] = [];
    for (const partition of partitions) {
      await this.attempt(partition, async () => {
        prepared.push(await this.prepare(partition));
      });
      if (partition !== partitions.at(-1) && !log.isStorageFull()) continue;
      await Promise.all(
        prepared.splice(0).map((trim) => this.attempt(trim.partition, () => this.finish(trim))),
      );
    }
    this.pacer.restAfterPass(startedAt, clock.monotonic());
  }

  /** Runs one step of a trim. After a failure, a later pass trims the partition again. */
  private async attempt(partition: Partition, step: () => Promise<void>): Promise<void> {
    if (!this.canWorkOn(partition)) return;
    try {
      await partition.trackTask(step());
    } catch (error) {
      this.recordAttempt(partition, false);
      this.report(partition, error);
    }
  }

  /** Makes the base durable, and removes the snapshots that precede it. */
  private async prepare(partition: Partition): Promise<PreparedTrim> {
    const horizon = horizonOf(partition);
    const through = asLogIndex(Math.max(horizon, this.expiredThrough(partition)));
    const trim = { partition, horizon, through };
    if (partition.machine.horizonIndex === undefined) return { ...trim, isComplete: true };
    const base = asLogIndex(Math.max(through, this.historyStart(partition)));
    partition.pendingBase = base;
    await this.host.snapshots.written(partition);
    if (this.options.log.isStorageFull()) await this.freeSpace(partition, horizon, through);
    const isComplete = await this.ensureBase(partition, base, horizon);
    await this.removeSnapshotsBefore(partition, through);
    return { ...trim, isComplete };
  }

  private async finish({ partition, horizon, through, isComplete }: PreparedTrim): Promise<void> {
    if (partition.machine.horizonIndex === undefined)
      await this.retention.archive?.removeThrough(partition.id, through);
    else await this.removeEntries(partition, horizon, through);
    this.recordAttempt(partition, isComplete);
  }

  /** Makes room for a new base by removing what precedes the newest existing snapshot before it. */
  private async freeSpace(
    partition: Partition,
    horizon: LogIndex,
    through: LogIndex,
  ): Promise<void> {
    const index = (await this.newestIntact(partition, through))?.index;
    if (index === undefined) return;
    await this.removeSnapshotsBefore(partition, index);
    await this.removeEntries(partition, asLogIndex(Math.min(horizon, index)), index);
  }

  /**
   * Makes a snapshot at `index` durable. Resolves with false if neither this node's entries nor a
   * peer can supply it. The entries up to `index` are then of no use to this node.
   */
  private async ensureBase(
    partition: Partition,
    index: LogIndex,
    horizon: LogIndex,
  ): Promise<boolean> {
    const start = await this.newestIntact(partition, index);
    if (start?.index === index) return true;
    try {
      if (index === partition.appliedIndex) await this.host.snapshots.take(partition);
      else if (!(await this.replayBase(partition, start, index)))
        await this.fetchBase(partition, index);
    } catch (error) {
      if (!this.options.log.isStorageFull()) throw error;
      // Only removing history frees a full disk. A base at the horizon is given up only if it can
      // be copied from a peer afterwards.
      if (index === horizon && (await this.offersOf(partition, index).next()).done) throw error;
    }
    return this.options.snapshots.indexes(partition.id).includes(index);
  }

  /** Writes the base by applying entries to `start`. Resolves with false if one is missing. */
  private async replayBase(
    partition: Partition,
    start: SnapshotMeta | null,
    index: LogIndex,
  ): Promise<boolean> {
    const { archive, replayMachine } = this.retention;
    const after = start?.index ?? ZERO;
    if (!holdsEntries(partition, archive, after, index)) return false;
    const conf = confAt(partition, index);
    const machine = replayMachine(partition.id);
    const { clock } = this.options;
    const { applyEntriesPerPartitionTurn, applyMsPerTurn } = this.limits;
    let turnStartedAt = clock.monotonic();
    const pause = async (): Promise<void> => {
      await this.nextTurn(partition);
      turnStartedAt = clock.monotonic();
    };
    try {
      const last = await replayLog(machine, {
        snapshot: start && {
          meta: start,
          chunks: this.options.snapshots.read(partition.id, after),
        },
        read: () => readEntries(partition, archive, after, index),
        through: index,
        afterEntry: (entry) =>
          entry.index % applyEntriesPerPartitionTurn === 0 ||
          clock.monotonic() - turnStartedAt >= applyMsPerTurn
            ? pause()
            : undefined,
      });
      if (last === null) return false;
      const meta = { index, term: last.term, conf };
      await this.host.snapshots.store(partition.id, meta, machine.capture());
      return true;
    } catch (error) {
      if (error instanceof ReplayGap) return false;
      throw error;
    }
  }

  private async fetchBase(partition: Partition, index: LogIndex): Promise<void> {
    for await (const offer of this.offersOf(partition, index)) {
      if (await this.host.transfer.fetch(offer, confAt(partition, index))) return;
    }
  }

  private async *offersOf(partition: Partition, index: LogIndex): AsyncGenerator<BaseOffer> {
    for (const peer of this.host.livePeers()) {
      const offer = await this.host.transfer.findOffer(peer, partition.id, index);
      this.throwIfStopped(partition);
      if (offer !== null) yield offer;
    }
  }

  private async removeSnapshotsBefore(partition: Partition, through: LogIndex): Promise<void> {
    if (through === 0) return;
    const { snapshots } = this.options;
    const { id } = partition;
    // Without a base, the newest snapshot becomes the only source of the state, so it is verified.
    const isRepeat = this.status(partition).removedThrough >= through;
    if (!isRepeat && !snapshots.indexes(id).includes(through)) {
      await this.newestIntact(partition, partition.appliedIndex);
    }
    if (this.restartPoint(partition, through) === null) await this.host.snapshots.take(partition);
    this.requireRestartPoint(partition, through);
    await snapshots.removeBefore(id, through);
  }

  /** Purges the log up to `horizon`, and removes the archived entries up to `through`. */
  private async removeEntries(
    partition: Partition,
    horizon: LogIndex,
    through: LogIndex,
  ): Promise<void> {
    if (through === 0) return;
    const { id, stored } = partition;
    const restartPoint = this.requireRestartPoint(partition, through);
    if (stored.snapshot().index < through) {
      this.options.log.compact(id, restartPoint, asLogIndex(stored.firstIndex() - 1));
      partition.snapshotIndex = restartPoint.index;
    }
    const archiveRemoval = this.retention.archive?.removeThrough(id, through);
    if (horizon > 0) this.startPurge(partition, horizon, archiveRemoval);
    await archiveRemoval;
  }

  /** The log rewrites its files for many partitions at once, so a pass does not wait for a purge. */
  private startPurge(
    partition: Partition,
    horizon: LogIndex,
    archiveRemoval: Promise<void> | undefined,
  ): void {
    const progress = this.progressOf(partition);
    const { log, clock } = this.options;
    const repeatAfter = (pauseMs: number): void => {
      if (progress.purgingThrough === horizon) progress.purgeAgainAt = clock.monotonic() + pauseMs;
    };
    progress.purgingThrough = horizon;
    progress.purgeAgainAt = Infinity;
    // The horizon counts as purged only when the removal from the archive is durable too.
    Promise.all([log.purge(partition.id, horizon), archiveRemoval]).then(
      () => {
        progress.purgedThrough = asLogIndex(Math.max(progress.purgedThrough, horizon));
        repeatAfter(0);
      },
      (error: unknown) => {
        this.report(partition, error);
        repeatAfter(purgeRetryIntervals * this.limits.trimIntervalMs);
      },
    );
  }

  /** Returns a durable snapshot at or after `index` from which the replica can restart, or null. */
  private restartPoint(partition: Partition, index: LogIndex): SnapshotMeta | null {
    const { id, stored, appliedIndex } = partition;
    const meta = this.options.snapshots.newestUpTo(id, appliedIndex)?.meta;
    const lowest = Math.max(index, stored.snapshot().index);
    return meta !== undefined && meta.index >= lowest && isKnownConf(meta.conf) ? meta : null;
  }

  private requireRestartPoint(partition: Partition, index: LogIndex): SnapshotMeta {
    const found = this.canWorkOn(partition) ? this.restartPoint(partition, index) : null;
    if (found === null) throw new Interrupted();
    return found;
  }

  /** Returns the newest snapshot up to `atMost` that can be read, and sets damaged ones aside. */
  private async newestIntact(partition: Partition, atMost: LogIndex): Promise<SnapshotMeta | null> {
    const { id } = partition;
    const { snapshots } = this.options;
    for (;;) {
      const meta = snapshots.newestUpTo(id, atMost)?.meta;
      if (meta === undefined) return null;
      try {
        for await (const _chunk of snapshots.read(id, meta.index)) await this.nextTurn(partition);
        return meta;
      } catch (error) {
        if (!(error instanceof SnapshotCorruption)) throw error;
        snapshots.markDamaged(id, meta.index, error);
        this.retention.onError?.(id, error);
      }
    }
  }

  private async nextTurn(partition: Partition): Promise<void> {
    await new Promise<void>((resolve) => this.options.turns.next(resolve));
    this.throwIfStopped(partition);
  }

  private throwIfStopped({ state }: Partition): void {
    if (this.isStopped || state === 'stopped') throw new Interrupted();
  }

  private report(partition: Partition, error: unknown): void {
    if (error instanceof Interrupted || !this.canWorkOn(partition)) return;
    this.retention.onError?.(partition.id, error);
  }

  private recordAttempt(partition: Partition, isComplete: boolean): void {
    const progress = this.progressOf(partition);
    progress.attemptedAt = this.options.clock.monotonic();
    progress.failures = isComplete ? 0 : progress.failures + 1;
    const backoff = { baseMs: this.limits.trimIntervalMs, capMs: pauseMsMax };
    const pauseMs = backoffMs(backoff, progress.failures);
    progress.retryAt = isComplete ? 0 : progress.attemptedAt + pauseMs;
  }

  private progressOf(partition: Partition): Progress {
    let progress = this.progress.get(partition);
    if (progress === undefined) {
      progress = {
        purgedThrough: ZERO,
        purgingThrough: ZERO,
        purgeAgainAt: 0,
        failures: 0,
        retryAt: 0,
        attemptedAt: 0,
      };
      this.progress.set(partition, progress);
    }
    return progress;
  }
}

/** Returns the partition's horizon. It is 0 for a state machine that has no horizons. */
const horizonOf = ({ machine }: Partition): LogIndex => machine.horizonIndex?.() ?? ZERO;

/** Ends an attempt because the node or the replica has stopped, or the snapshot has changed. */
class Interrupted extends Error {}

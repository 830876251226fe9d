import { backoffMs, delay, type PartitionId } from '@metad/foundation';
import { BatchCollector } from './batch-collector.js';
import { ProjectionBatch } from './projection-batch.js';
import { prepareRowBatchForWrite, TableFailure } from './batch-writer.js';
import { amendRows, type RowAmendment } from '../checkpoint/amend-rows.js';
import { DatabaseWentBack, FencedError } from '../checkpoint/checkpoint.js';
import {
  checkForLostCommits,
  followLiveTableStates,
  stopDroppedVersions,
  loadProjectionCursors,
  readLiveTableStates,
  REPLACED,
} from '../checkpoint/checkpoint-store.js';
import { copyWholeMarks } from '../cut/whole-marks.js';
import { writeBatchWithRetry, describeFailure, isStatementTimeout } from './delivery.js';
import { HandlerFailure } from './feed.js';
import type { LagMeter } from './lag-meter.js';
import {
  defaultProcessorOptions,
  type ProjectionProcessorOptions,
  type ProjectionProcessorDependencies,
} from './processor-options.js';
import type { ProjectionVersion } from './projection-version.js';
import { RejectedRows } from './rejected-rows.js';
import { isDatabaseOutage } from '../postgres/database-outage.js';
import { classifySqlError, sqlStateOf } from '../postgres/sql-database.js';
import { widenViews } from '../views/widen-views.js';
import { SharedCursors } from '../shared/shared-cursors.js';
import { InterruptibleSleep } from './interruptible-sleep.js';
import type { Watermark } from './watermark.js';
import { CheckpointCache, type DurableCheckpoint } from './checkpoint-cache.js';

type ProcessorState = 'starting' | 'running' | 'waiting' | 'stopped';

/** A task that is queued to run between two batches. */
interface ExclusiveTask {
  readonly run: () => Promise<void>;
  readonly reject: (error: Error) => void;
}

/** Delay before a batch is started again after a conflict with another node. */
const fencedMs = 50;
/**
 * Maximum number of amendments between two batches. A trim keeps up with a busy writer only if it
 * can remove more rows than a full batch adds.
 */
const amendmentsPerBatch = 4;
/** Interval between checks that the database still holds what this node wrote. */
const confirmMs = 1_000;
/** Interval between searches for a cut while entries are waiting and no new ones arrive. */
const searchMs = 20;
/** How long the other projections wait while this node opens tables that another node has activated. */
const openingMsMax = 2_000;

const stopping = (): Error => new Error('the projection processor is stopping');

/**
 * Keeps the live version of every projection up to date with the log. It collects a batch from many
 * partitions while the previous batch is being written, and runs one transaction at a time. A batch
 * is written when it is full, or `gatherMs` after the previous one, or `lingerMs` after it if a
 * reader is waiting. A single change therefore appears at once, and under load many changes share
 * the fixed cost of a batch.
 *
 * Invariants:
 * - The database is authoritative. The processor starts from the stored checkpoints, compares them
 *   with what it wrote once per second, and reloads them after a conflict, a handler failure or
 *   data loss.
 * - An error in one projection stops only that projection.
 * - An exclusive task never waits for a failing write to succeed.
 * - At most two batches, one read and the entries that wait for a cut are in memory.
 */
export class ProjectionProcessor {
  state: ProcessorState = 'starting';
  reason: string | null = null;
  /** True if `reason` is an outage of PostgreSQL. */
  private isOutage = false;
  /** Monotonic time at which the processor's loop was last active. */
  heartbeat: number;
  private readonly checkpointCache: CheckpointCache;
  private readonly collector: BatchCollector;
  private readonly exclusives: ExclusiveTask[] = [];
  private readonly amendments: ExclusiveTask[] = [];
  private readonly shared: SharedCursors;
  private readonly pause: InterruptibleSleep;
  /**
   * True while the processor deliberately waits to collect more changes into the next batch. New
   * log entries do not end this wait.
   */
  private isGathering = false;
  /**
   * True while the processor waits before retrying after a failure. New log entries and waiting
   * queries do not shorten this wait.
   */
  private isBackingOff = false;
  /**
   * Number of consecutive failures. It resets when a batch is written or nothing is left to write.
   */
  private failures = 0;
  /** The message of the last reported failure, so that repeats are not reported again. */
  private lastReportedFailure: string | null = null;
  /**
   * True after an error that a successful reload does not disprove. The state then stays `waiting`
   * until a batch is written or nothing is left to write.
   */
  private isWriteFailing = false;
  private confirmedAt = 0;
  /** The time at which each version was first found to have been replaced by another node. */
  private readonly replacedAt = new WeakMap<ProjectionVersion, number>();
  private stopped = false;
  private reload = true;
  private running: Promise<void> = Promise.resolve();
  private readonly options: ProjectionProcessorOptions;

  constructor(
    private readonly ports: ProjectionProcessorDependencies,
    private live: readonly ProjectionVersion[],
    options: Partial<ProjectionProcessorOptions> = {},
  ) {
    this.options = { ...defaultProcessorOptions, ...options };
    this.heartbeat = ports.clock.monotonic();
    const names = live.map(({ name }) => name);
    this.checkpointCache = new CheckpointCache(ports.source, ports.clock, names, () => {
      this.shared.awaited();
      this.hurry();
    });
    this.pause = new InterruptibleSleep(ports.clock);
    const shared = { ...ports, live: () => this.live, hurry: () => this.hurry() };
    this.shared = new SharedCursors(shared, this.checkpointCache);
    this.collector = new BatchCollector(ports, this.options, this.shared, {
      live: () => this.live,
      isInterrupted: () => this.exclusives.length > 0,
      isAwaited: () => this.isAwaited(),
      wake: () => void (this.isGathering || this.hurry()),
      reload: () => void (this.reload = true),
    });
  }

  get versions(): readonly ProjectionVersion[] {
    return this.live;
  }

  /** The outage of PostgreSQL for which all projections wait, or null. */
  get outage(): string | null {
    return this.isOutage ? this.reason : null;
  }

  /** Creates an empty write batch for a rebuild. It uses this processor's event bus. */
  createBatch(): ProjectionBatch {
    return new ProjectionBatch(this.ports.eventBus);
  }

  /**
   * True if the processor has loaded its checkpoints from the database. Becomes false again when
   * the database is found to have lost data.
   */
  get isLoaded(): boolean {
    return this.checkpointCache.isKnown;
  }

  start(): void {
    const leave = this.ports.source.onAdvance((partition) => {
      this.checkpointCache.advanced(partition);
      if (this.shared.advanced(partition)) this.collector.reread(partition);
    });
    this.shared.start();
    this.running = this.run().finally(() => {
      leave();
      this.collector.close();
    });
  }

  /** Stops after the current batch. The remaining entries are projected after the next start. */
  async stop(): Promise<void> {
    this.stopped = true;
    this.pause.wake();
    await Promise.all([this.running, this.shared.stop()]);
    this.state = 'stopped';
  }

  watermark(projection: string): Watermark | null {
    return this.checkpointCache.watermark(projection);
  }

  /** Returns a projection's committed checkpoints, as of the last batch. */
  durable(projection: string): readonly DurableCheckpoint[] {
    return this.checkpointCache.of(projection);
  }

  lag(projection: string): LagMeter | null {
    return this.checkpointCache.lag(projection);
  }

  /** Takes over or hands over partitions whose writer has changed, without the usual delay. */
  followWriters(): void {
    this.collector.rereadAll();
    this.hurry();
  }

  /** Reads the stored checkpoints of those of the given partitions that other nodes write. */
  pollCheckpoints(partitions: readonly PartitionId[]): Promise<void> {
    return this.shared.follow(partitions.filter((partition) => !this.shared.isMine(partition)));
  }

  /**
   * Runs `work` while the processor is paused between two write batches. At that point no
   * transaction is open, and the in-memory positions equal the stored checkpoints. The processor
   * reloads the checkpoints afterwards, so `work` may change them or call `replace`.
   */
  exclusive<T>(work: () => Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (this.stopped) return reject(stopping());
      this.exclusives.push({ run: () => work().then(resolve, reject), reject });
      this.pause.wake();
    });
  }

  /**
   * Changes stored rows of a partition that this node writes, in one transaction between two
   * batches. Unlike `exclusive`, it neither cuts a batch short nor causes a reload. Rejects with
   * `FencedError` if the version is not live and running, or if another node writes the partition.
   */
  amend<T>(
    version: ProjectionVersion,
    partition: PartitionId,
    amendment: RowAmendment<T>,
  ): Promise<T> {
    const work = async (): Promise<T> => {
      const cursor = version.cursors.get(partition);
      const isWritten = this.live.includes(version) && this.shared.isMine(partition);
      if (!cursor || !isWritten || version.fault || this.ports.writes?.(partition) === false)
        throw new FencedError(`this node does not write ${version.name} of partition ${partition}`);
      try {
        const result = await amendRows(this.ports, cursor, amendment);
        this.checkpointCache.moved(version.name, partition, cursor.checkpoint());
        return result;
      } catch (error) {
        // The cursor may be out of date, also because a commit succeeded without a reply.
        this.reload = true;
        throw error;
      }
    };
    return new Promise<T>((resolve, reject) => {
      if (this.stopped) return reject(stopping());
      this.amendments.push({ run: () => work().then(resolve, reject), reject });
      // A node that has just become the writer takes over only partitions that are marked dirty.
      this.collector.reread(partition);
      this.hurry();
    });
  }

  /**
   * Makes the processor write to the given version of a projection's tables, instead of the version
   * that it used before. Call this method only from a callback passed to `exclusive`.
   */
  replace(version: ProjectionVersion): void {
    this.live = [...this.live.filter(({ name }) => name !== version.name), version];
    this.checkpointCache.loaded(version);
  }

  /** Stops updating a projection. Call this method only from a callback passed to `exclusive`. */
  remove(projection: string): void {
    this.live = this.live.filter(({ name }) => name !== projection);
    this.checkpointCache.remove(projection);
  }

  private async run(): Promise<void> {
    let hasFailed = false;
    while (!this.stopped) {
      try {
        await this.load();
        // Run queued tasks, such as a pause, before the next write, because that write may fail
        // again.
        if (hasFailed && this.exclusives.length > 0) await this.runExclusives();
        else await this.loop();
        hasFailed = false;
      } catch (error) {
        hasFailed = true;
        if (!this.stopped) await this.recover(error);
      }
    }
    for (const { reject } of [...this.exclusives.splice(0), ...this.amendments.splice(0)])
      reject(stopping());
  }

  /**
   * Throws `DatabaseWentBack` unless the database still holds what this node last wrote. Also learns
   * which versions are live and whole. Call it only while no batch is being written.
   */
  private async confirm(): Promise<void> {
    const { database, clock } = this.ports;
    this.confirmedAt = clock.monotonic();
    const remembered = this.isLoaded ? this.checkpointCache.remembered(this.live) : [];
    const states = await readLiveTableStates(database);
    const dropped = stopDroppedVersions(states, this.live);
    const kept = remembered.filter(({ projection }) => !dropped.includes(projection));
    checkForLostCommits(states, kept);
    if (followLiveTableStates(states, this.live)) this.reload = true;
    const running = this.live.filter(({ fault }) => fault === null);
    const areMixed = running.some((one) => one.isWhole) && running.some((one) => !one.isWhole);
    if (areMixed && this.ports.wholeReads?.isEnabled() === true) await copyWholeMarks(database);
  }

  /** Handles a failure of the processor's loop. All checkpoints are reloaded afterwards. */
  private async recover(error: unknown): Promise<void> {
    this.reload = true;
    if (error instanceof HandlerFailure || error instanceof RejectedRows)
      return error.holdBack(this.ports);
    if (error instanceof TableFailure && error.holdBack(this.live, this.ports)) return;
    if (isStatementTimeout(error)) this.collector.noteTimeout();
    if (error instanceof FencedError) return this.sleep(fencedMs);
    // Forget the cached checkpoints and continue from what the database holds now.
    if (error instanceof DatabaseWentBack) this.checkpointCache.forget();
    this.state = 'waiting';
    this.reason = describeFailure(error);
    this.isOutage = isDatabaseOutage(error);
    this.isWriteFailing = classifySqlError(error) !== 'unavailable';
    const isNews = this.failures === 0 || this.reason !== this.lastReportedFailure;
    if (isNews) this.ports.onTrouble?.(this.reason, error);
    this.lastReportedFailure = this.reason;
    const waitMs = backoffMs(this.options.backoff, this.failures);
    this.failures += 1;
    this.isBackingOff = true;
    await this.sleep(waitMs);
    this.isBackingOff = false;
  }

  private async load(): Promise<void> {
    const { database, incarnation } = this.ports;
    const partitions = this.ports.partitions();
    await this.shared.loading();
    await this.confirm();
    const incarnations = await loadProjectionCursors(database, this.live, partitions, incarnation);
    for (const [version, found] of incarnations) await this.ports.inspect?.(version, found);
    for (const version of this.live) {
      // A database that has lost commits may have the narrow views again.
      version.hasWideViews = false;
      this.checkpointCache.loaded(version);
    }
    this.collector.reset();
    this.shared.loaded();
    this.reload = false;
    if (!this.isWriteFailing) this.markRunning();
  }

  private markRunning(): void {
    this.isWriteFailing = false;
    this.state = 'running';
    this.reason = null;
  }

  private async loop(): Promise<void> {
    let writing: Promise<void> = Promise.resolve();
    while (!this.stopped && !this.reload) {
      const batch = new ProjectionBatch(this.ports.eventBus, this.ports.onWritten !== undefined);
      try {
        if (!this.awaitsNewVersion()) await this.collector.collect(batch, writing);
      } finally {
        // Wait for the previous batch's write even if reading the next batch failed, so that no
        // write is left running.
        await writing;
      }
      this.heartbeat = this.ports.clock.monotonic();
      await this.confirmIfDue();
      // The next batch is collected before this one is written, so `isWhole` must reflect this
      // batch already.
      for (const version of this.live) {
        const wholeness = batch.wholeness.get(version.name) ?? 'kept';
        if (wholeness !== 'kept') version.isWhole = wholeness === 'restored';
      }
      if (this.exclusives.length > 0) {
        await this.write(batch);
        await this.runExclusives();
        return;
      }
      if (this.amendments.length > 0) {
        await this.write(batch);
        await this.runAmendments();
        continue;
      }
      // The previous write succeeded and nothing is left to write, so reset the retry backoff.
      if (batch.isEmpty) {
        this.failures = 0;
        this.markRunning();
      }
      writing = batch.isEmpty ? Promise.resolve() : this.write(batch);
      // This promise is awaited only after the next batch has been collected. Prevent an unhandled
      // rejection until then.
      writing.catch(() => undefined);
      if (batch.erasure) await writing;
      if (!this.collector.isFull(batch)) await this.idle(writing);
    }
    await writing;
  }

  /**
   * Returns true while all projections wait for this node to open tables that another node has
   * activated. If they continued, a join with those tables could show a part of a transaction.
   */
  private awaitsNewVersion(): boolean {
    if (this.ports.wholeReads?.isEnabled() !== true) return false;
    const now = this.ports.clock.monotonic();
    return this.live.some((version) => {
      if (version.fault !== REPLACED) return false;
      if (!this.replacedAt.has(version)) this.replacedAt.set(version, now);
      return now - (this.replacedAt.get(version) ?? now) < openingMsMax;
    });
  }

  /** Checks that the database has not lost committed rows, at most once every `confirmMs`. */
  private async confirmIfDue(): Promise<void> {
    if (this.heartbeat - this.confirmedAt >= confirmMs) await this.confirm();
  }

  private async runAmendments(): Promise<void> {
    for (let count = 0; count < amendmentsPerBatch && !this.reload; count += 1) {
      const amendment = this.amendments.shift();
      if (amendment === undefined) return;
      await amendment.run();
      // The caller needs a turn of the event loop to queue its next amendment.
      await new Promise(setImmediate);
    }
  }

  private async runExclusives(): Promise<void> {
    await this.shared.refresh();
    for (const { run } of this.exclusives.splice(0)) await run();
    this.reload = true;
  }

  private async write(batch: ProjectionBatch): Promise<void> {
    if (batch.isEmpty) return;
    const sealed = prepareRowBatchForWrite(batch);
    for (const version of this.live) {
      if (version.hasWideRows && !version.hasWideViews) await this.widenViewsFor(batch, version);
    }
    const isHandedOver = (): boolean =>
      sealed.moves.some(({ cursor }) => this.ports.writes?.(cursor.partition) === false);
    await writeBatchWithRetry(
      {
        ...this.ports,
        isShared: true,
        isHandedOver,
        backoff: this.options.backoff,
        makesOthers: true,
        isSmallest: this.collector.isSmallest,
        isStopped: () => this.stopped || this.exclusives.length > 0 || isHandedOver(),
        onWaiting: (reason) => {
          if (reason && this.state === 'running') this.ports.onTrouble?.(reason, null);
          this.state = reason ? 'waiting' : 'running';
          this.reason = reason;
          this.isOutage = true;
          this.heartbeat = this.ports.clock.monotonic();
        },
      },
      sealed,
    );
    this.failures = 0;
    this.isWriteFailing = false;
    this.collector.noteSuccess();
    for (const { cursor, to } of sealed.moves)
      this.checkpointCache.moved(cursor.projection, cursor.partition, to);
    this.shared.wrote(new Set(sealed.moves.map(({ cursor }) => cursor.partition)));
    if (batch.collected.length > 0) this.ports.onWritten?.(batch.collected);
  }

  /** Widens a projection's views before a batch writes to it. A failure stops only that projection. */
  private async widenViewsFor(batch: ProjectionBatch, version: ProjectionVersion): Promise<void> {
    if (!batch.tables().some(({ table }) => version.tables.includes(table))) return;
    const widen = (mayWait: boolean): Promise<void> =>
      widenViews(this.ports.database, version, { mayWait });
    const persists = (): Promise<boolean> =>
      widen(true).then(
        () => false,
        () => true,
      );
    // The batch also has the rows of the other projections, which must not wait.
    await widen(false).catch((error: Error) => {
      throw sqlStateOf(error) === null ? error : new RejectedRows(version, null, error, persists);
    });
  }

  /**
   * Waits before the next batch is collected, so that more changes can accumulate. If there are no
   * new log entries, sleeps until some arrive. The wait ends early when a query starts to wait for
   * new rows.
   */
  private async idle(writing: Promise<void>): Promise<void> {
    const { clock } = this.ports;
    const { gatherMs, lingerMs } = this.options;
    const began = clock.monotonic();
    await Promise.all([writing, delay(clock, lingerMs)]);
    this.isGathering = true;
    while (!this.isHurried() && this.collector.dirty.size > 0) {
      const leftMs = gatherMs - (clock.monotonic() - began);
      if (leftMs <= 0) break;
      await this.sleep(leftMs);
    }
    this.isGathering = false;
    if (this.collector.dirty.size + this.exclusives.length + this.amendments.length > 0) return;
    await this.sleep(this.collector.isWaiting ? searchMs : confirmMs);
  }

  private isHurried(): boolean {
    const hasTasks = this.exclusives.length + this.amendments.length > 0;
    return this.stopped || hasTasks || this.isAwaited() || this.collector.isHolding;
  }

  private isAwaited(): boolean {
    return this.checkpointCache.isAwaited || this.shared.isHurried;
  }

  /**
   * Wakes the processor because new log entries have arrived or a query is waiting for rows. Does
   * nothing while the processor waits to retry after a failure.
   */
  private hurry(): void {
    if (!this.isBackingOff) this.pause.wake();
  }

  /** Sleeps for `ms`. The sleep ends early if the processor is woken for new work or is stopped. */
  private async sleep(ms: number): Promise<void> {
    if (!this.stopped) await this.pause.take(ms);
  }
}

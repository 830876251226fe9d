import { delay, type PartitionId } from '@metad/foundation';
import { Batch } from './batch.js';
import { seal, TableFailure } from './batch-writer.js';
import { DatabaseWentBack, FencedError } from '../checkpoint/checkpoint.js';
import { confirmCheckpoints, loadCursors } from '../checkpoint/checkpoint-store.js';
import { loadParked } from '../dead-letter/parked.js';
import { backOffMs, deliver, describe, isTooSlow } from './delivery.js';
import { feedPartition, HandlerFailure, lowestAt, lowestIndex } from './feed.js';
import type { FeedLimits, Limit } from './feed.js';
import type { LagMeter } from './lag-meter.js';
import {
  defaultProcessorOptions,
  type ProcessorOptions,
  type ProcessorPorts,
} from './processor-options.js';
import type { ProjectionVersion } from './projection-version.js';
import { SharedCursors } from '../shared/shared-cursors.js';
import { Sleep } from './sleep.js';
import { Slices } from './slices.js';
import type { Watermark } from './watermark.js';
import { WrittenTables, type DurableCheckpoint } from './written-tables.js';

type ProcessorState = 'starting' | 'running' | 'waiting' | 'stopped';

/** Work that waits for the moment between two batches. */
interface Exclusive {
  readonly run: () => Promise<void>;
  readonly reject: (error: Error) => void;
}

/** A batch is not made smaller than this. */
const changesMin = 16;
/** Before a batch that met the decision of another node is begun anew. */
const fencedMs = 50;
/** How often the database is asked whether it still holds what was written. */
const confirmMs = 1_000;

const stopping = (): Error => new Error('the projection processor is stopping');

/**
 * Moves the live versions of all projections along the log, for ever: gather a batch over many
 * partitions while the batch before it is being written, one transaction at a time. A batch is
 * written when it is full, when `gatherMs` have passed since the last one, or `lingerMs` if a
 * reader waits for rows: a single change is visible at once, load makes batches larger, and what a
 * batch costs by itself is shared by many changes.
 *
 * The database is the authority: the processor starts from its checkpoints, compares them with what
 * it wrote once a second, and reads them again whenever it lost sight of them (fenced, failed
 * handler, a database that went back). In memory are two batches and one read at most.
 *
 * Missing: partitions are read one after another, so one slow replay holds up the others' rows (not
 * their commands).
 */
export class OrderedProcessor {
  state: ProcessorState = 'starting';
  reason: string | null = null;
  /** Monotonic time of the last sign of life of the loop. */
  heartbeat: number;
  private readonly written: WrittenTables;
  private readonly dirty = new Set<PartitionId>();
  private readonly exclusives: Exclusive[] = [];
  private readonly shared: SharedCursors;
  private readonly pause: Sleep;
  /** True while changes gather: a log that moves is no reason to wake up then. */
  private isGathering = false;
  /** True after a failure: neither a log that moves nor a reader is a reason to try sooner. */
  private isBackingOff = false;
  /** Failures since all that was there was written last. */
  private failures = 0;
  /** The last failure that was told. */
  private told: string | null = null;
  private confirmedAt = 0;
  private stopped = false;
  private reload = true;
  private running: Promise<void> = Promise.resolve();
  private readonly options: ProcessorOptions;
  /** Of a batch: less than the option after a slow one, until batches are written in time again. */
  private changesMax: number;

  constructor(
    private readonly ports: ProcessorPorts,
    private live: readonly ProjectionVersion[],
    options: Partial<ProcessorOptions> = {},
  ) {
    this.options = { ...defaultProcessorOptions, ...options };
    this.changesMax = this.options.changesMax;
    this.heartbeat = ports.clock.monotonic();
    const names = live.map(({ name }) => name);
    this.written = new WrittenTables(ports.source, ports.clock, names, () => {
      this.shared.awaited();
      this.hurry();
    });
    this.pause = new Sleep(ports.clock);
    const shared = { ...ports, live: () => this.live, hurry: () => this.hurry() };
    this.shared = new SharedCursors(shared, this.written);
  }

  get versions(): readonly ProjectionVersion[] {
    return this.live;
  }

  /** Creates a batch for a rebuild or a retried dead letter, which use the same event bus. */
  createBatch(): Batch {
    return new Batch(this.ports.eventBus);
  }

  /** False until the checkpoints were read, and again once they turned out not to hold. */
  get isLoaded(): boolean {
    return this.written.isKnown;
  }

  start(): void {
    const leave = this.ports.source.onAdvance((partition) => {
      this.written.advanced(partition);
      if (!this.shared.advanced(partition)) return;
      this.dirty.add(partition);
      if (!this.isGathering) this.hurry();
    });
    this.shared.start();
    this.running = this.run().finally(leave);
  }

  /** Finishes the batch being written; what is not projected yet is projected after the restart. */
  async stop(): Promise<void> {
    this.stopped = true;
    this.pause.wake();
    await Promise.all([this.running, this.shared.stop()]);
    this.state = 'stopped';
  }

  watermark(projection: string): Watermark | null {
    return this.written.watermark(projection);
  }

  /** The checkpoints that are in the database, as of the last batch. */
  durable(projection: string): readonly DurableCheckpoint[] {
    return this.written.of(projection);
  }

  lag(projection: string): LagMeter | null {
    return this.written.lag(projection);
  }

  /**
   * Runs `work` between two batches: no transaction is under way and cursors equal checkpoints.
   * Checkpoints are read again afterwards, so `work` may change them, and `replace` versions.
   */
  exclusive<T>(work: () => Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (this.stopped) return reject(stopping());
      this.exclusives.push({ run: () => work().then(resolve, reject), reject });
      this.pause.wake();
    });
  }

  /** Feeds a version, in place of the one of the same name if any. Only inside `exclusive`. */
  replace(version: ProjectionVersion): void {
    this.live = [...this.live.filter(({ name }) => name !== version.name), version];
    this.written.loaded(version);
  }

  /** Feeds a projection no more. Only inside `exclusive`. */
  remove(projection: string): void {
    this.live = this.live.filter(({ name }) => name !== projection);
    this.written.remove(projection);
  }

  private async run(): Promise<void> {
    while (!this.stopped) {
      try {
        await this.load();
        await this.loop();
      } catch (error) {
        if (!this.stopped) await this.recover(error);
      }
    }
    for (const { reject } of this.exclusives.splice(0)) reject(stopping());
  }

  /**
   * Asks the database whether it holds what was written last. Only between two batches. Throws
   * `DatabaseWentBack`.
   */
  private async confirm(): Promise<void> {
    this.confirmedAt = this.ports.clock.monotonic();
    await confirmCheckpoints(this.ports.database, this.written.remembered(this.live));
  }

  /** Decides what a failure of the loop means; afterwards everything is read again. */
  private async recover(error: unknown): Promise<void> {
    this.reload = true;
    if (error instanceof HandlerFailure) return error.holdBack(this.ports);
    if (error instanceof TableFailure && error.holdBack(this.live, this.ports)) return;
    if (isTooSlow(error)) this.changesMax = Math.max(changesMin, this.changesMax >> 1);
    if (error instanceof FencedError) return this.sleep(fencedMs);
    // What the database holds now is what counts from here on.
    if (error instanceof DatabaseWentBack) this.written.forget();
    this.state = 'waiting';
    this.reason = describe(error);
    const isNews = this.failures === 0 || this.reason !== this.told;
    if (isNews) this.ports.onTrouble?.(this.reason, error);
    this.told = this.reason;
    const waitMs = backOffMs(this.options.backOff, this.failures);
    this.failures += 1;
    this.isBackingOff = true;
    await this.sleep(waitMs);
    this.isBackingOff = false;
  }

  private async load(): Promise<void> {
    const { database, incarnation } = this.ports;
    const partitions = this.ports.partitions();
    await this.shared.loading();
    if (this.isLoaded) await this.confirm();
    for (const version of this.live) {
      const incarnations = await loadCursors(database, version, partitions, incarnation);
      await loadParked(database, version);
      await this.ports.inspect?.(version, incarnations);
    }
    for (const version of this.live) this.written.loaded(version);
    for (const partition of partitions) this.dirty.add(partition);
    this.shared.loaded();
    this.reload = false;
    this.state = 'running';
    this.reason = null;
  }

  private async loop(): Promise<void> {
    let writing: Promise<void> = Promise.resolve();
    while (!this.stopped && !this.reload) {
      const batch = new Batch(this.ports.eventBus, this.ports.onWritten !== undefined);
      try {
        await this.shared.takeOver(this.dirty, writing);
        await this.gather(batch);
      } finally {
        // A failed gather must not leave a write without an owner.
        await writing;
      }
      this.heartbeat = this.ports.clock.monotonic();
      await this.look();
      if (this.exclusives.length > 0) {
        await this.write(batch);
        await this.runExclusives();
        return;
      }
      // The batch before this one was written, and nothing is left that could fail like it.
      if (batch.isEmpty) this.failures = 0;
      writing = batch.isEmpty ? Promise.resolve() : this.write(batch);
      // It is awaited after the next gather; a failure meanwhile is not unhandled.
      writing.catch(() => undefined);
      if (!this.isFull(batch)) await this.idle(writing);
    }
    await writing;
  }

  /** Whether the database holds what was written. */
  private async look(): Promise<void> {
    if (this.heartbeat - this.confirmedAt >= confirmMs) await this.confirm();
  }

  private async runExclusives(): Promise<void> {
    await this.shared.refresh();
    for (const { run } of this.exclusives.splice(0)) await run();
    this.reload = true;
  }

  /** Fills a batch from the partitions that moved, in turns, until it is full. */
  private async gather(batch: Batch): Promise<void> {
    const limit = (p: PartitionId) => this.ports.source.head(p);
    const limits = { ...this.options, changesMax: this.changesMax, limit };
    const slices = new Slices(this.ports.clock, this.options.sliceMs);
    // A set iterates over what is added on the way: a partition that has more gets another turn
    // after all the others.
    let replayed: PartitionId | null = null;
    for (const partition of this.dirty) {
      if (!this.shared.isMine(partition)) continue;
      if (this.isReplayed(partition)) {
        replayed ??= partition;
        continue;
      }
      this.dirty.delete(partition);
      if (await this.feed(partition, batch, limits)) this.dirty.add(partition);
      if (this.isFull(batch) || this.exclusives.length > 0) return;
      if (slices.isOver) await slices.next();
    }
    // The first one that needs a replay, and the same one until it is done.
    while (replayed !== null && !this.isFull(batch)) {
      if (!(await this.feed(replayed, batch, limits))) return;
    }
  }

  private isReplayed(partition: PartitionId): boolean {
    const after = lowestIndex(partition, this.live);
    return after !== null && this.ports.source.isReplayed?.(partition, after) === true;
  }

  /** False when the partition has nothing more for now. */
  private async feed(partition: PartitionId, batch: Batch, limits: FeedLimits & { limit: Limit }) {
    if (!this.live.some((version) => version.cursors.has(partition))) {
      this.reload ||= this.ports.partitions().includes(partition);
      return false;
    }
    try {
      return await feedPartition(this.ports.source, partition, this.live, batch, limits);
    } catch (error) {
      if (this.ports.isCompacted?.(error) !== true) throw error;
      const reason = describe(error);
      for (const version of lowestAt(partition, this.live)) {
        version.fault = { kind: 'compacted', reason };
      }
      this.ports.onTrouble?.(reason, error);
      return true;
    }
  }

  /** Entries that change nothing count too, else a long run of them would never be written. */
  private isFull(batch: Batch): boolean {
    const { changesMax } = this;
    return batch.changes >= changesMax || batch.entries >= changesMax * 4;
  }

  private async write(batch: Batch): Promise<void> {
    if (batch.isEmpty) return;
    const sealed = seal(batch);
    const lost = await deliver(
      {
        ...this.ports,
        isShared: true,
        backOff: this.options.backOff,
        makesOthers: true,
        isStopped: () => this.stopped,
        onWaiting: (reason) => {
          if (reason && this.state === 'running') this.ports.onTrouble?.(reason, null);
          this.state = reason ? 'waiting' : 'running';
          this.reason = reason;
          this.heartbeat = this.ports.clock.monotonic();
        },
      },
      sealed,
    );
    this.failures = 0;
    this.changesMax = Math.min(this.options.changesMax, this.changesMax * 2);
    const written = new Set<PartitionId>();
    for (const { cursor, to } of sealed.moves) {
      const { projection, partition } = cursor;
      if (lost.has(cursor)) {
        this.shared.lost(partition);
        this.dirty.add(partition);
      } else {
        written.add(partition);
        this.written.moved(projection, partition, to);
      }
    }
    this.shared.wrote(written);
    // Whoever has moved the other checkpoints of a partition has its entries.
    const collected = batch.collected.filter(({ partition }) => written.has(partition));
    if (collected.length > 0) this.ports.onWritten?.(collected);
  }

  /**
   * Lets changes gather after a write began, or sleeps until the log moves. Whoever begins to wait
   * for rows cuts the gathering short.
   */
  private async idle(writing: Promise<void>): Promise<void> {
    const { clock } = this.ports;
    const { gatherMs, lingerMs } = this.options;
    const began = clock.monotonic();
    await Promise.all([writing, delay(clock, lingerMs)]);
    this.isGathering = true;
    while (!this.isHurried() && this.dirty.size > 0) {
      const leftMs = gatherMs - (clock.monotonic() - began);
      if (leftMs <= 0) break;
      await this.sleep(leftMs);
    }
    this.isGathering = false;
    if (this.dirty.size > 0 || this.exclusives.length > 0) return;
    await this.sleep(confirmMs);
  }

  private isHurried(): boolean {
    const isAwaited = this.written.isAwaited || this.shared.isHurried;
    return this.stopped || this.exclusives.length > 0 || isAwaited;
  }

  /** The log moves (unless changes gather), or a reader begins to wait; not after a failure. */
  private hurry(): void {
    if (!this.isBackingOff) this.pause.wake();
  }

  /** Ends early by `hurry`, when exclusive work begins to wait, and at stop. */
  private async sleep(ms: number): Promise<void> {
    if (!this.stopped) await this.pause.take(ms);
  }
}

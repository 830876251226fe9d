import { invariant, type Clock } from '@metad/foundation';
import { LogFailure } from '../../log-port.js';
import { WriteBatch } from './write-batch.js';
import {
  BATCH_HEADER_RECORD_BYTES,
  BatchHeader,
  writeBatchHeader,
  segmentChecksumSeed,
} from '../format/record.js';
import type { WalBatchIdentity } from '../disk-rollback-detector.js';
import type { RecordLocation } from '../partition/record-location-index.js';
import { SEGMENT_HEADER_BYTES, type Segment, type Segments } from '../segments.js';
import type { FsyncStrategy } from './fsync-strategy.js';

/**
 * Maximum size in bytes of one batch of log records. Further records go into a new batch, which
 * limits the size of the write buffers.
 */
const BATCH_BYTES_MAX = 8 * 1024 * 1024;
/**
 * Idle time in milliseconds after which an empty batch is appended to the log. The empty batch
 * records that the last write was fsynced, so that recovery can tell later damage from an
 * interrupted write.
 */
const SEAL_AFTER_MS = 100;

export interface SegmentPosition {
  readonly segment: number;
  readonly offset: number;
}

/**
 * Implements group commit for the write-ahead log. Records are collected into a batch while the
 * previous write is in progress, and are then written with one write and one fsync. A record's file
 * position is known as soon as it is encoded, because batches are stored consecutively and never
 * span two segments.
 *
 * Each batch header states how far the log had been fsynced before that batch. When the log becomes
 * idle or is closed, an empty batch (the seal) is appended to state this for the last write.
 * Recovery uses these headers to classify an invalid batch. If a later header covers the batch, it
 * was damaged after it was acknowledged. Otherwise a crash interrupted its write, and it is
 * discarded.
 */
export class BatchWriter {
  private open: WriteBatch | null = null;
  private closed: WriteBatch[] = [];
  private writing: readonly WriteBatch[] = [];
  private readonly spare: WriteBatch[] = [];
  private active: Segment | null = null;
  private running = false;
  private dirty = false;
  private nextNumber: number;
  private nextSegment: number;
  private nextOffset: number;
  private durable: SegmentPosition;
  private readonly claim = new BatchHeader();
  private idle: (() => void)[] = [];
  private sealTimer: (() => void) | null = null;
  private sealedBatch: number;
  private forgiven = { by: -1, life: 0, from: 0 };
  failure: LogFailure | null = null;
  writtenBatch: number;
  durableBatch: number;
  bytesWritten = 0;
  syncs = 0;
  /** Called after the writer has switched to a new segment. */
  onRotate: () => void = () => undefined;

  /**
   * `durable` is the position at which the recovered log ends. New records are written to a new
   * segment that follows this position.
   */
  constructor(
    private readonly segments: Segments,
    private readonly clock: Clock,
    private readonly fsyncStrategy: FsyncStrategy,
    durable: SegmentPosition,
    lastBatch: number,
    life: number,
  ) {
    this.claim.life = life;
    this.durable = durable;
    this.nextNumber = lastBatch + 1;
    this.writtenBatch = lastBatch;
    this.durableBatch = lastBatch;
    this.sealedBatch = lastBatch;
    this.nextSegment = durable.segment + 1;
    this.nextOffset = SEGMENT_HEADER_BYTES;
  }

  /**
   * Returns a write buffer (batch) with room for `bytes` more bytes of log records. Starts a new
   * batch if the current one is too full.
   */
  batchWithRoom(bytes: number): WriteBatch {
    const { open } = this;
    if (open !== null && open.isEmpty) {
      this.place(open, bytes);
      return open;
    }
    if (open !== null && this.fits(open, bytes)) return open;
    if (open !== null) this.close(open);
    const batch = this.spare.pop() ?? new WriteBatch();
    batch.begin(this.nextNumber);
    this.nextNumber += 1;
    this.place(batch, bytes);
    this.open = batch;
    return batch;
  }

  private fits(batch: WriteBatch, bytes: number): boolean {
    return (
      batch.end + bytes <= this.segments.bytesPerSegment &&
      batch.writer.length + bytes <= BATCH_BYTES_MAX
    );
  }

  /**
   * Assigns a write batch its position in the log: directly after the previous batch, or at the
   * start of the next segment if `bytes` would not fit.
   */
  private place(batch: WriteBatch, bytes: number): void {
    const end = this.nextOffset + BATCH_HEADER_RECORD_BYTES + bytes;
    if (end > this.segments.bytesPerSegment && this.nextOffset > SEGMENT_HEADER_BYTES) {
      this.nextSegment += 1;
      this.nextOffset = SEGMENT_HEADER_BYTES;
    }
    const seed = segmentChecksumSeed(this.segments.salt, this.nextSegment);
    batch.place(this.nextSegment, this.nextOffset, seed);
  }

  private close(batch: WriteBatch): void {
    this.closed.push(batch);
    this.open = null;
    this.nextOffset = batch.end;
  }

  /**
   * Resolves when all log records encoded so far have been written to the file. If `sync` is true,
   * also waits until they are fsynced.
   */
  flushed(sync: boolean): Promise<void> {
    if (this.failure !== null) return Promise.reject(this.failure);
    if (this.open === null && !this.running && !(sync && this.dirty)) return Promise.resolve();
    const batch = this.batchWithRoom(0);
    batch.sync ||= sync;
    const flushed = new Promise<void>((resolve, reject) => {
      batch.waiters.push({ resolve, reject });
    });
    this.start();
    return flushed;
  }

  /**
   * Writes and fsyncs a batch, even if no records are pending. The batch's header records how far
   * the log has been fsynced, which recovery needs to detect damage.
   */
  async confirm(): Promise<void> {
    const first = this.batchWithRoom(0);
    if (first.isEmpty) this.sealedBatch = first.number;
    await this.flushed(true);
  }

  /**
   * Durably records that the node has handled a loss of previously fsynced data, so that the same
   * loss is not reported again after a restart.
   */
  recordHandledLoss(lost: WalBatchIdentity): Promise<void> {
    if (this.open !== null) this.close(this.open);
    this.forgiven = { by: this.batchWithRoom(0).number, ...lost };
    return this.confirm();
  }

  /** Returns the number of the segment that receives the next record. */
  get currentSegment(): number {
    return this.nextSegment;
  }

  /** Returns the number of bytes that still fit into the segment that receives the next record. */
  get bytesLeftInSegment(): number {
    return this.segments.bytesPerSegment - (this.open?.end ?? this.nextOffset);
  }

  /**
   * Ends the current segment before it is full, and continues in the next segment. If the file of
   * the next segment cannot be created, the promise rejects and the current segment stays in use.
   */
  async endSegment(): Promise<void> {
    const sequence = this.nextSegment;
    // Recovery requires a segment to hold an fsynced batch before the next segment file exists.
    await this.confirm();
    if (this.nextSegment === sequence) await this.segments.prepare(sequence + 1);
    if (this.nextSegment === sequence) {
      if (this.open !== null) this.close(this.open);
      this.nextSegment += 1;
      this.nextOffset = SEGMENT_HEADER_BYTES;
    }
    await this.confirm();
  }

  /**
   * Returns a copy of a record that has been encoded but not yet written to its segment file, or
   * null if the record has been written. Entries that were copied out of an old segment are not
   * cached, so they are read this way until their write has happened.
   */
  unwrittenRecord({ segment, offset, length }: RecordLocation): Uint8Array | null {
    const { active } = this;
    if (active !== null && segment === active.sequence && offset < active.end) return null;
    if (active !== null && segment < active.sequence) return null;
    const batch = [...this.writing, ...this.closed, this.open].find(
      (one) => one?.segment === segment && one.offset <= offset && offset < one.end,
    );
    if (!batch) return null;
    const start = offset - batch.offset;
    return Uint8Array.from(batch.writer.view().subarray(start, start + length));
  }

  /** Schedules the encoded records to be written soon, without requesting a sync. */
  start(): void {
    if (this.running || this.failure !== null) return;
    this.running = true;
    queueMicrotask(() => void this.run());
  }

  /**
   * Appends an empty batch whose header records that the last write was fsynced. Does nothing if
   * such a batch was already written or if more writes are pending.
   */
  seal(): Promise<void> {
    this.sealTimer?.();
    this.sealTimer = null;
    if (this.failure !== null || this.open !== null || this.running) return this.settle();
    if (this.sealedBatch === this.writtenBatch) return Promise.resolve();
    const sealed = this.batchWithRoom(0);
    this.sealedBatch = sealed.number;
    sealed.sync = true;
    this.start();
    return this.settle();
  }

  private sealSoon(): void {
    if (this.sealTimer !== null || this.sealedBatch === this.writtenBatch) return;
    const before = this.writtenBatch;
    this.sealTimer = this.clock.after(SEAL_AFTER_MS, () => {
      this.sealTimer = null;
      if (before === this.writtenBatch) void this.seal();
      else this.sealSoon();
    });
  }

  /** Resolves when no write or sync is in progress. */
  async settle(): Promise<void> {
    if (this.running) await new Promise<void>((resolve) => this.idle.push(resolve));
  }

  private async run(): Promise<void> {
    try {
      while (this.open !== null || this.closed.length > 0) {
        if (this.open !== null) this.close(this.open);
        const batches = this.closed;
        this.closed = [];
        if (this.failure === null) await this.put(batches);
        else this.fail(this.failure, batches);
      }
      if (this.failure === null) this.sealSoon();
    } finally {
      this.running = false;
      for (const resolve of this.idle.splice(0)) resolve();
    }
  }

  /** Writes the collected batches, then syncs once if any of them requires it. Never throws. */
  private async put(batches: WriteBatch[]): Promise<void> {
    this.writing = batches;
    try {
      let sync = false;
      for (const batch of batches) {
        if (batch.segment !== this.active?.sequence) await this.rotate(batch.segment);
        this.write(batch);
        sync ||= batch.sync;
      }
      if (sync) await this.sync();
    } catch (fault) {
      this.fail(fault, batches);
      return;
    }
    this.writing = [];
    for (const batch of batches) {
      for (const waiter of batch.waiters) waiter.resolve();
      if (this.spare.length < 2) this.spare.push(batch);
    }
  }

  private write(batch: WriteBatch): void {
    const { claim, active } = this;
    invariant(active?.sequence === batch.segment, 'a batch goes into the segment it was laid in');
    const { writer } = batch;
    claim.number = batch.number;
    claim.bytes = writer.length - BATCH_HEADER_RECORD_BYTES;
    claim.durableSegment = this.durable.segment;
    claim.durableOffset = this.durable.offset;
    claim.oldestSegment = this.segments.neededFrom;
    const { forgiven } = this;
    claim.forgivenLife = forgiven.by === batch.number ? forgiven.life : 0;
    claim.forgivenBatch = forgiven.by === batch.number ? forgiven.from : 0;
    writeBatchHeader(writer, claim, batch.seed);
    active.file.write(writer.view(), batch.offset, this.segments.bytesPerSegment);
    active.end = batch.end;
    this.dirty = true;
    this.bytesWritten += writer.length;
    this.writtenBatch = batch.number;
  }

  private async sync(): Promise<void> {
    const { active, clock, fsyncStrategy: pace } = this;
    if (active === null || !this.dirty) return;
    const started = clock.monotonic();
    const { end } = active;
    if (pace.blocking()) active.file.syncBlocking();
    else await active.file.sync();
    pace.recordDuration(clock.monotonic() - started);
    this.dirty = false;
    this.syncs += 1;
    this.durable = { segment: active.sequence, offset: end };
    this.durableBatch = this.writtenBatch;
    // Create the next segment file only after the current segment holds fsynced data. Recovery
    // relies on this order: an empty segment that is followed by another segment must have lost its
    // contents.
    void this.segments.prepare(active.sequence + 1);
  }

  /**
   * Switches to the next log segment. The current segment is fsynced first, so that a crash can
   * leave an incomplete write only in the last segment.
   */
  private async rotate(sequence: number): Promise<void> {
    await this.sync();
    this.active = await this.segments.take(sequence);
    this.onRotate();
  }

  /**
   * Puts the log into a failed state in which all further writes are rejected, and returns the
   * resulting error. Called when an encoding error has left an incomplete record in the write
   * buffer.
   */
  abort(fault: unknown): LogFailure {
    this.fail(fault, []);
    return this.failure ?? new LogFailure('the write-ahead log rejects all writes after an error');
  }

  private fail(fault: unknown, batches: WriteBatch[]): void {
    const message = fault instanceof Error ? fault.message : String(fault);
    this.failure ??= new LogFailure(
      `the write-ahead log rejects all writes after this error: ${message}`,
      {
        cause: fault,
      },
    );
    if (this.open !== null) this.close(this.open);
    for (const batch of [...batches, ...this.closed]) {
      for (const waiter of batch.waiters) waiter.reject(this.failure);
    }
    this.closed = [];
  }
}

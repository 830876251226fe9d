import { invariant } from '@metad/foundation';
import type { Clock } from '@metad/foundation';
import { LogFailure } from '../../log-port.js';
import { Batch } from './batch.js';
import { BATCH_RECORD_BYTES, BatchClaim, sealBatch, seedOf } from '../format/record.js';
import type { LogLife } from '../log-marks.js';
import type { Segment, Segments } from '../segments.js';
import { SEGMENT_HEADER_BYTES } from '../segments.js';
import type { SyncPace } from './sync-pace.js';

/** A batch beyond this is closed and another begun, so that no buffer grows without end. */
const BATCH_BYTES_MAX = 8 * 1024 * 1024;
/** So long after a write, a log that is idle confirms it. */
const SEAL_AFTER_MS = 100;

export interface Position {
  readonly segment: number;
  readonly offset: number;
}

/**
 * Gathers records while the last write is under way, then puts them down with one write and one
 * sync. The place of a record is known when it is encoded: batches are laid out one after another,
 * and a batch that would not fit in its segment begins the next one.
 *
 * Every batch confirms that the ones before it are durable. A log that falls idle or is closed
 * adds an empty one, the seal, that confirms the last. So a bad batch that is confirmed was damaged
 * after it was acknowledged; one that is not was torn by a crash, and recovery cuts it off.
 */
export class BatchWriter {
  private open: Batch | null = null;
  private closed: Batch[] = [];
  private readonly spare: Batch[] = [];
  private active: Segment | null = null;
  private running = false;
  private dirty = false;
  private nextNumber: number;
  private nextSegment: number;
  private nextOffset: number;
  private durable: Position;
  private readonly claim = new BatchClaim();
  private idle: (() => void)[] = [];
  private sealTimer: (() => void) | null = null;
  private sealedBatch: number;
  private forgiven = { by: -1, life: 0, from: 0 };
  failure: LogFailure | null = null;
  writtenBatch: number;
  durableBatch: number;
  bytesWritten = 0;
  syncs = 0;
  /** Called after a new segment was begun. */
  onRotate: () => void = () => undefined;

  /** `durable` is where a recovered log ends; writing begins with a new segment behind it. */
  constructor(
    private readonly segments: Segments,
    private readonly clock: Clock,
    private readonly pace: SyncPace,
    durable: Position,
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

  /** The batch to put the next records into, which take up to `bytes`. */
  room(bytes: number): Batch {
    const { open } = this;
    if (open !== null && open.isEmpty) {
      this.place(open, bytes);
      return open;
    }
    if (open !== null && this.fits(open, bytes)) return open;
    if (open !== null) this.close(open);
    const batch = this.spare.pop() ?? new Batch();
    batch.begin(this.nextNumber);
    this.nextNumber += 1;
    this.place(batch, bytes);
    this.open = batch;
    return batch;
  }

  private fits(batch: Batch, bytes: number): boolean {
    return (
      batch.end + bytes <= this.segments.bytesPerSegment &&
      batch.writer.length + bytes <= BATCH_BYTES_MAX
    );
  }

  /** Behind the last batch if `bytes` fit there, else first in the next segment. */
  private place(batch: Batch, bytes: number): void {
    const end = this.nextOffset + BATCH_RECORD_BYTES + bytes;
    if (end > this.segments.bytesPerSegment && this.nextOffset > SEGMENT_HEADER_BYTES) {
      this.nextSegment += 1;
      this.nextOffset = SEGMENT_HEADER_BYTES;
    }
    const seed = seedOf(this.segments.salt, this.nextSegment);
    batch.place(this.nextSegment, this.nextOffset, seed);
  }

  private close(batch: Batch): void {
    this.closed.push(batch);
    this.open = null;
    this.nextOffset = batch.end;
  }

  /** Resolves when everything encoded so far is written and, if `sync`, durable. */
  flushed(sync: boolean): Promise<void> {
    if (this.failure !== null) return Promise.reject(this.failure);
    if (this.open === null && !this.running && !(sync && this.dirty)) return Promise.resolve();
    const batch = this.room(0);
    batch.sync ||= sync;
    const flushed = new Promise<void>((resolve, reject) => {
      batch.waiters.push({ resolve, reject });
    });
    this.start();
    return flushed;
  }

  /** Puts down a batch, with nothing in it if need be: it confirms all before it. */
  async confirm(): Promise<void> {
    const first = this.room(0);
    if (first.isEmpty) this.sealedBatch = first.number;
    await this.flushed(true);
  }

  /** States that what another life wrote, up to this batch, was lost and is made good. */
  forgive(lost: LogLife): Promise<void> {
    if (this.open !== null) this.close(this.open);
    this.forgiven = { by: this.room(0).number, ...lost };
    return this.confirm();
  }

  /** Sees to it that what was encoded gets written soon, without a sync of its own. */
  start(): void {
    if (this.running || this.failure !== null) return;
    this.running = true;
    queueMicrotask(() => void this.run());
  }

  /** Writes the seal, unless the last batch is one or something is about to follow it. */
  seal(): Promise<void> {
    this.sealTimer?.();
    this.sealTimer = null;
    if (this.failure !== null || this.open !== null || this.running) return this.settle();
    if (this.sealedBatch === this.writtenBatch) return Promise.resolve();
    const sealed = this.room(0);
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

  /** Resolves when nothing is under way. */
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

  /** One round: all gathered batches, then one sync if one of them wants it. Never throws. */
  private async put(batches: Batch[]): Promise<void> {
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
    for (const batch of batches) {
      for (const waiter of batch.waiters) waiter.resolve();
      if (this.spare.length < 2) this.spare.push(batch);
    }
  }

  private write(batch: Batch): void {
    const { claim, active } = this;
    invariant(active?.sequence === batch.segment, 'a batch goes into the segment it was laid in');
    const { writer } = batch;
    claim.number = batch.number;
    claim.bytes = writer.length - BATCH_RECORD_BYTES;
    claim.durableSegment = this.durable.segment;
    claim.durableOffset = this.durable.offset;
    claim.oldestSegment = this.segments.neededFrom;
    const { forgiven } = this;
    claim.forgivenLife = forgiven.by === batch.number ? forgiven.life : 0;
    claim.forgivenBatch = forgiven.by === batch.number ? forgiven.from : 0;
    sealBatch(writer, claim, batch.seed);
    active.file.write(writer.view(), batch.offset);
    active.end = batch.end;
    this.dirty = true;
    this.bytesWritten += writer.length;
    this.writtenBatch = batch.number;
  }

  private async sync(): Promise<void> {
    const { active, clock, pace } = this;
    if (active === null || !this.dirty) return;
    const started = clock.monotonic();
    const { end } = active;
    if (pace.blocking()) active.file.syncBlocking();
    else await active.file.sync();
    pace.note(clock.monotonic() - started);
    this.dirty = false;
    this.syncs += 1;
    this.durable = { segment: active.sequence, offset: end };
    this.durableBatch = this.writtenBatch;
    // The next file is there only from now on: an empty segment before it has lost what it held.
    void this.segments.prepare(active.sequence + 1);
  }

  /** A segment is durable before the next one begins, so that only the last can be torn. */
  private async rotate(sequence: number): Promise<void> {
    await this.sync();
    this.active = await this.segments.take(sequence);
    this.onRotate();
  }

  /** A batch holds half a record: nothing more is written. Returns the failure. */
  abort(fault: unknown): LogFailure {
    this.fail(fault, []);
    return this.failure ?? new LogFailure('the log cannot be written any more');
  }

  private fail(fault: unknown, batches: Batch[]): void {
    const message = fault instanceof Error ? fault.message : String(fault);
    this.failure ??= new LogFailure(`the log cannot be written any more: ${message}`, {
      cause: fault,
    });
    if (this.open !== null) this.close(this.open);
    for (const batch of [...batches, ...this.closed]) {
      for (const waiter of batch.waiters) waiter.reject(this.failure);
    }
    this.closed = [];
  }
}

import { createHmac, randomInt } from 'node:crypto';
import { ByteWriter, LOG_MARK_OFFSETS, LOG_MARK_BYTES, u32At, u48At } from '../../codec/index.js';

/**
 * Identifies a log session, which lasts from one opening of the log to the next, and one of its
 * batches. `life` is the session's random id and `from` is the batch number.
 */
export interface LogSession {
  readonly from: number;
  readonly life: number;
}

/** The earlier log sessions that recovery found when the log was opened. */
export interface LogSessionHistory {
  readonly lastBatch: number;
  /** The sessions that have batches in the log, each with its first such batch, oldest first. */
  readonly lives: LogSession[];
  /** The lost sessions whose loss has been handled, each with its last known batch. */
  readonly forgiven: LogSession[];
}

/** Returns a random id for a new log session. */
export const newLogSessionId = (): number => randomInt(1, 0x1_0000_0000);

/**
 * Creates and checks the durability marks of one log. A mark names a batch and the log session that
 * wrote it, and peers send it back later. If the disk was rolled back or lost synced data, a
 * returned mark names a batch that the log lacks, or that a different session wrote.
 *
 * Marks are signed with the log's salt, which never leaves the data directory, so a forged mark
 * cannot make a node treat its log as corrupt.
 */
export class DurabilityMarks {
  private newest: { batch: number; mark: Uint8Array } = { batch: -1, mark: new Uint8Array(0) };

  /** `life` is the id of the current log session, which has not written a batch yet. */
  constructor(
    private readonly salt: number,
    private readonly life: number,
    private readonly past: LogSessionHistory,
  ) {}

  /** Returns the mark which states that the log is durable up to `batch`. */
  of(batch: number): Uint8Array {
    if (this.newest.batch !== batch) this.newest = { batch, mark: this.make(batch) };
    return this.newest.mark;
  }

  /**
   * Returns the batch that a mark names if this log issued the mark and has lost the batch.
   * Otherwise returns null.
   */
  lostBatch(mark: Uint8Array): LogSession | null {
    const [life, from] = [u32At(mark, LOG_MARK_OFFSETS.life), u48At(mark, LOG_MARK_OFFSETS.batch)];
    if (life === this.life || this.isKnown(life, from)) return null;
    const seal = this.signatureOf(mark.subarray(0, LOG_MARK_OFFSETS.seal));
    return seal.equals(mark.subarray(LOG_MARK_OFFSETS.seal)) ? { from, life } : null;
  }

  /**
   * Records that a loss has been handled, so that marks up to that batch are no longer reported.
   */
  recordHandledLoss(lost: LogSession): void {
    this.past.forgiven.push(lost);
  }

  private isKnown(life: number, batch: number): boolean {
    const { lives, lastBatch, forgiven } = this.past;
    if (forgiven.some((one) => one.life === life && one.from >= batch)) return true;
    if (batch > lastBatch) return false;
    const writer = lives.findLast(({ from }) => from <= batch);
    // A batch older than the oldest remaining one was removed by compaction, not lost.
    return writer === undefined || writer.life === life;
  }

  private make(batch: number): Uint8Array {
    const writer = new ByteWriter(LOG_MARK_BYTES);
    writer.u32(this.life);
    writer.u48(batch);
    writer.raw(this.signatureOf(writer.view()));
    return writer.copy();
  }

  private signatureOf(bytes: Uint8Array): Buffer {
    const seal = createHmac('sha256', String(this.salt)).update(bytes).digest();
    return seal.subarray(0, LOG_MARK_BYTES - LOG_MARK_OFFSETS.seal);
  }
}

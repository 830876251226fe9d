import { createHmac, randomInt } from 'node:crypto';
import { ByteWriter, MARK_AT, MARK_BYTES, u32At, u48At } from '../../codec/index.js';

/** A life of the log lasts from one opening to the next; `from` is a batch of it. */
export interface LogLife {
  readonly from: number;
  readonly life: number;
}

/** What a log said of its lives when it was opened. */
export interface LogPast {
  readonly lastBatch: number;
  /** Those that it holds batches of, with the first of them, oldest first. */
  readonly lives: LogLife[];
  /** Those that were lost and made good, with the last batch that was known of them. */
  readonly forgiven: LogLife[];
}

/** A name for the life that begins now. */
export const newLife = (): number => randomInt(1, 0x1_0000_0000);

/**
 * Makes the marks of one log, and knows them again. A mark names a batch and the life that wrote
 * it. A disk that was put back as it was earlier, or has lost what it had synced, hears of a batch
 * that its log does not have, or has from another life.
 *
 * The seal is made with the log's salt, which never leaves its directory: nobody can talk a node
 * out of its log with a mark that it did not make.
 */
export class LogMarks {
  private newest: { batch: number; mark: Uint8Array } = { batch: -1, mark: new Uint8Array(0) };

  /** `life` is the present one, which no batch names yet. */
  constructor(
    private readonly salt: number,
    private readonly life: number,
    private readonly past: LogPast,
  ) {}

  /** The mark of a log that is durable up to this batch. */
  of(batch: number): Uint8Array {
    if (this.newest.batch !== batch) this.newest = { batch, mark: this.make(batch) };
    return this.newest.mark;
  }

  /** The batch that the mark names, if it is of this log and gone; else null. */
  lostBatch(mark: Uint8Array): LogLife | null {
    const [life, from] = [u32At(mark, MARK_AT.life), u48At(mark, MARK_AT.batch)];
    if (life === this.life || this.isKnown(life, from)) return null;
    const seal = this.sealOf(mark.subarray(0, MARK_AT.seal));
    return seal.equals(mark.subarray(MARK_AT.seal)) ? { from, life } : null;
  }

  /** The loss is made good: nobody need hold it against this log again. */
  forgive(lost: LogLife): void {
    this.past.forgiven.push(lost);
  }

  private isKnown(life: number, batch: number): boolean {
    const { lives, lastBatch, forgiven } = this.past;
    if (forgiven.some((one) => one.life === life && one.from >= batch)) return true;
    if (batch > lastBatch) return false;
    const writer = lives.findLast(({ from }) => from <= batch);
    // What is older than all that is left of the log was lost to nobody.
    return writer === undefined || writer.life === life;
  }

  private make(batch: number): Uint8Array {
    const writer = new ByteWriter(MARK_BYTES);
    writer.u32(this.life);
    writer.u48(batch);
    writer.raw(this.sealOf(writer.view()));
    return writer.copy();
  }

  private sealOf(bytes: Uint8Array): Buffer {
    const seal = createHmac('sha256', String(this.salt)).update(bytes).digest();
    return seal.subarray(0, MARK_BYTES - MARK_AT.seal);
  }
}

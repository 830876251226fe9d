import { createHmac, randomInt } from 'node:crypto';
import {
  ByteWriter,
  DURABILITY_MARK_FIELD_OFFSETS,
  DURABILITY_MARK_BYTES,
  readUint32At,
  readUint48At,
} from '../../codec/index.js';

/**
 * Identifies one write batch in the log. `from` is the batch number. `life` is the random id of the
 * log session that wrote the batch; a new session starts each time the log is opened.
 */
export interface WalBatchIdentity {
  readonly from: number;
  readonly life: number;
}

/**
 * The earlier log sessions that recovery found. A session lasts from one opening of the log to the
 * next, normally one run of the process.
 */
export interface LogSessionHistory {
  readonly lastBatch: number;
  /**
   * The log sessions (runs of the process) whose writes are still in the log, oldest first. Each
   * item holds the session's id and the number of its oldest write batch that is still in the log.
   */
  readonly lives: WalBatchIdentity[];
  /**
   * Past losses of fsynced data, which the node has handled and must not report again. Each item
   * holds the id of the log session (one run of the process) that wrote the lost data, and the
   * number of the last lost write batch.
   */
  readonly forgiven: WalBatchIdentity[];
}

/** The write batches [from, to], which the log session with the id `life` wrote. */
interface SessionRange extends WalBatchIdentity {
  readonly to: number;
}

/** The history of log sessions that is kept outside the log when segments are purged. */
export interface PurgedSessions {
  /** The batches that each session is known to have written, oldest first. */
  readonly ranges: readonly SessionRange[];
  /** The handled losses of fsynced data, as in `LogSessionHistory`. */
  readonly forgiven: readonly WalBatchIdentity[];
}

/**
 * Returns a random id for a new log session. A session starts each time the write-ahead log is
 * opened.
 */
export const newLogSessionId = (): number => randomInt(1, 0x1_0000_0000);

/** Returns true if one of the handled `losses` includes the given write batch. */
const covers = (losses: readonly WalBatchIdentity[], batch: WalBatchIdentity): boolean =>
  losses.some(({ life, from }) => life === batch.life && from >= batch.from);

/**
 * Creates and checks durability marks, which let a node detect that its disk was rolled back or has
 * lost fsynced data. A mark is a token that holds the number of an fsynced write batch and the id
 * of the log session (one run of the process) that wrote it. Peers store the mark and later send it
 * back. Data was lost if the log lacks that batch, or if a different session wrote the batch with
 * that number.
 *
 * Marks are signed with the log's random salt, which never leaves the data directory. A forged mark
 * therefore cannot make a node treat its log as corrupt.
 */
export class DiskRollbackDetector {
  private newest: { batch: number; mark: Uint8Array } = { batch: -1, mark: new Uint8Array(0) };

  /**
   * `life` is the random id of the current log session, which began when the log was opened. The
   * log must not contain any write with that id yet.
   */
  constructor(
    private readonly salt: number,
    private readonly life: number,
    private readonly past: LogSessionHistory,
    private readonly purged: PurgedSessions = { ranges: [], forgiven: [] },
  ) {}

  /** Returns the history of all known log sessions up to the fsynced batch `durableBatch`. */
  sessionsThrough(durableBatch: number): PurgedSessions {
    const { past, purged } = this;
    const lives = [...past.lives, { life: this.life, from: past.lastBatch + 1 }];
    const ranges = lives.map(({ life, from }, at) => ({
      life,
      from: purged.ranges.find((range) => range.life === life)?.from ?? from,
      to: (lives[at + 1]?.from ?? durableBatch + 1) - 1,
    }));
    const older = purged.ranges.filter((range) => lives.every(({ life }) => life !== range.life));
    const olderLosses = purged.forgiven.filter((loss) => !covers(past.forgiven, loss));
    return { ranges: [...older, ...ranges], forgiven: [...olderLosses, ...past.forgiven] };
  }

  /**
   * Returns a durability mark: a signed token which states that the log has been fsynced up to
   * write batch number `batch`.
   */
  of(batch: number): Uint8Array {
    if (this.newest.batch !== batch) this.newest = { batch, mark: this.make(batch) };
    return this.newest.mark;
  }

  /**
   * Checks a durability mark (a token for an fsynced write) that a peer sent back. If this log
   * issued the mark but no longer contains the write, returns the lost write's batch number and
   * session id. Otherwise returns null.
   */
  lostBatch(mark: Uint8Array): WalBatchIdentity | null {
    const [life, from] = [
      readUint32At(mark, DURABILITY_MARK_FIELD_OFFSETS.life),
      readUint48At(mark, DURABILITY_MARK_FIELD_OFFSETS.batch),
    ];
    if (life === this.life || this.isKnown(life, from)) return null;
    const seal = this.signatureOf(mark.subarray(0, DURABILITY_MARK_FIELD_OFFSETS.seal));
    return seal.equals(mark.subarray(DURABILITY_MARK_FIELD_OFFSETS.seal)) ? { from, life } : null;
  }

  /**
   * Records that the node has handled a loss of fsynced data, so that `lostBatch` does not report
   * the same loss again.
   */
  recordHandledLoss(lost: WalBatchIdentity): void {
    this.past.forgiven.push(lost);
  }

  private isKnown(life: number, batch: number): boolean {
    const { lives, lastBatch, forgiven } = this.past;
    if (covers([...this.purged.forgiven, ...forgiven], { life, from: batch })) return true;
    if (batch > lastBatch) return false;
    const writer =
      lives.findLast(({ from }) => from <= batch) ??
      this.purged.ranges.findLast(({ from, to }) => from <= batch && batch <= to);
    // An old write batch whose session is unknown was removed by compaction, so it does not count
    // as lost.
    return writer === undefined || writer.life === life;
  }

  private make(batch: number): Uint8Array {
    const writer = new ByteWriter(DURABILITY_MARK_BYTES);
    writer.u32(this.life);
    writer.u48(batch);
    writer.raw(this.signatureOf(writer.view()));
    return writer.copy();
  }

  private signatureOf(bytes: Uint8Array): Buffer {
    const seal = createHmac('sha256', String(this.salt)).update(bytes).digest();
    return seal.subarray(0, DURABILITY_MARK_BYTES - DURABILITY_MARK_FIELD_OFFSETS.seal);
  }
}

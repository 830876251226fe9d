import type { Clock } from '@metad/foundation';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';

const { decisionWaitMs, preparationMsMax } = TRANSACTION_LIMITS;

/**
 * The time limits of one transaction, across its attempts. Parts are prepared one after another, so
 * their total time grows with their number and with the distance between the nodes. The short limit
 * therefore counts from the last progress, and only a long one counts from the first lock.
 */
export class DecisionDeadline {
  private readonly startedAt: number;
  private progressedAt: number;
  /** The highest number of parts that an attempt has prepared. The home's part is the first. */
  private partsPrepared = 1;

  constructor(private readonly clock: Pick<Clock, 'monotonic'>) {
    this.startedAt = this.progressedAt = clock.monotonic();
  }

  /** The monotonic time by which the transaction must make progress or be decided. */
  get dueAt(): number {
    return this.progressedAt + decisionWaitMs;
  }

  get allowsFurtherPart(): boolean {
    return this.clock.monotonic() - this.startedAt < preparationMsMax;
  }

  /** A part that an earlier attempt had prepared too is no progress. */
  recordPrepared(parts: number): void {
    if (parts <= this.partsPrepared) return;
    this.partsPrepared = parts;
    this.progressedAt = this.clock.monotonic();
  }
}

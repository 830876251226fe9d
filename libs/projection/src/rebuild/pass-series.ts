/**
 * Decides when a rebuild has caught up as far as it can. A pass applies the entries up to fixed
 * targets, and the entries that arrive meanwhile form the next pass. The passes therefore shrink if
 * the rebuild is faster than the writers. The last remainder is applied during the switch, which
 * blocks the writers of the live tables for about as long as a pass takes.
 *
 * An automatic rebuild switches however long that takes, because lists need its tables.
 */

/** The new tables are nearly up to date once a pass has at most this many entries. */
const nearEntries = 1_000;
/** A pass counts as smaller than another if it has at most this share of its entries. */
export const shrinkFactor = 0.9;
/** The series ends after this many consecutive passes that are not smaller than the smallest so far. */
const stalledPassesMax = 3;
/** If the passes stop shrinking and take longer than this, a job that an operator has started fails. */
const lastPassMsMax = 10_000;

export interface Pass {
  /** Number of entries that the pass applied. */
  readonly applied: number;
  /** Number of entries that arrived during the pass. */
  readonly arrived: number;
  readonly durationMs: number;
  /** True if the job's rate limit determined the duration. */
  readonly isThrottled: boolean;
}

/** Describes a job that is not faster than the writers. Both rates are in entries per second. */
export function describeRates(applyRate: number, writeRate: number): string {
  const format = (rate: number): string => String(Number(rate.toFixed(rate < 100 ? 1 : 0)));
  return `it applies ${format(applyRate)} entries per second, and the log grows by ${format(writeRate)} per second`;
}

/** Thrown when a rebuild is not faster than the writers, and is too far behind them to switch. */
export class CannotCatchUp extends Error {
  override readonly name = 'CannotCatchUp';

  constructor({ applied, arrived, durationMs }: Pass) {
    const rates = describeRates((applied * 1_000) / durationMs, (arrived * 1_000) / durationMs);
    super(`the job cannot catch up: ${rates}; start it again when there are fewer writes`);
  }
}

export class PassSeries {
  private smallest = Infinity;
  private stalledPasses = 0;

  /**
   * @param mustSwitch True if the series ends instead of failing, however long the switch will take.
   */
  constructor(private readonly mustSwitch: boolean) {}

  /** Records a pass, and returns true if it was the last one. Throws `CannotCatchUp`. */
  recordPass(pass: Pass): boolean {
    const { applied, arrived, durationMs, isThrottled } = pass;
    // The switch ignores the rate limit, so it must not do the work that the limit has held back.
    if (isThrottled) return arrived < applied && arrived <= nearEntries;
    if (Math.max(applied, arrived) <= nearEntries) return true;
    if (applied <= this.smallest * shrinkFactor) [this.smallest, this.stalledPasses] = [applied, 0];
    else this.stalledPasses += 1;
    const isStalled = this.stalledPasses >= stalledPassesMax;
    if (durationMs <= lastPassMsMax) return isStalled;
    // After a burst of writes, the passes can be larger than the smallest and still shrink.
    if (arrived <= applied * shrinkFactor) return false;
    // Further passes would only make the switch longer.
    if (this.mustSwitch && arrived >= applied) return true;
    if (isStalled && !this.mustSwitch) throw new CannotCatchUp(pass);
    return isStalled;
  }
}

/** Numbers of mirrored keys and of their records. */
export interface Amounts {
  readonly keys: number;
  readonly records: number;
}

/**
 * Holds back deletions that would remove most of what the mirror has copied. Deletions are measured
 * against the most that the mirror has held since it started, so that a store that is emptied key
 * by key is noticed too. A single deletion is always allowed.
 */
export class DeletionGuard {
  private readonly peak = { keys: 0, records: 0 };
  private isHolding = false;

  /**
   * Returns true if the deletion of `lost` must be held back. Once it is, all deletions are held
   * until no key is missing, so that a store that is being refilled loses no record halfway.
   */
  mustHold(copied: Amounts, lost: Amounts): boolean {
    for (const unit of ['keys', 'records'] as const) {
      this.peak[unit] = Math.max(this.peak[unit], copied[unit]);
      const left = copied[unit] - lost[unit];
      const gone = this.peak[unit] - left;
      if (lost[unit] > 0 && gone > 1 && gone > left) this.isHolding = true;
    }
    if (lost.keys === 0) this.isHolding = false;
    return this.isHolding;
  }
}

const periodMs = 500;

/** Sums up the amounts of the last half to whole second. Times are monotonic milliseconds. */
export class RecentSum {
  private period = 0;
  private inPeriod = 0;
  private inPreviousPeriod = 0;

  add(now: number, amount: number): void {
    this.advanceTo(now);
    this.inPeriod += amount;
  }

  read(now: number): number {
    this.advanceTo(now);
    return this.inPeriod + this.inPreviousPeriod;
  }

  private advanceTo(now: number): void {
    const period = Math.floor(now / periodMs);
    if (period === this.period) return;
    this.inPreviousPeriod = period === this.period + 1 ? this.inPeriod : 0;
    this.inPeriod = 0;
    this.period = period;
  }
}

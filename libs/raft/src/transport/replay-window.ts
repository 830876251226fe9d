/**
 * Number of recent frame sequence counters that are remembered per sender. A frame that arrives
 * this far out of order, or further, is rejected as a possible replay.
 */
const windowSize = 1024;

/**
 * Protects against replay by accepting each counter of a sender only once. Frames may arrive out of
 * order, so counters within a window below the highest are tracked individually, and older ones are
 * rejected. Counters up to `floor` are always rejected, which blocks frames that were recorded
 * before this receiver started.
 */
export class ReplayWindow {
  private highest: number;
  private readonly seen = new Uint8Array(windowSize);

  constructor(private readonly floor: number) {
    this.highest = floor;
  }

  /**
   * The highest sequence counter accepted so far. A sender whose frame was rejected as a replay
   * must continue with a higher counter.
   */
  get floorForSender(): number {
    return this.highest;
  }

  accept(counter: number): boolean {
    if (counter > this.highest) {
      this.advance(counter);
    } else if (counter <= this.floor || counter <= this.highest - windowSize) {
      return false;
    } else if (this.seen[counter % windowSize] === 1) {
      return false;
    }
    this.seen[counter % windowSize] = 1;
    return true;
  }

  private advance(counter: number): void {
    if (counter - this.highest >= windowSize) {
      this.seen.fill(0);
    } else {
      for (let at = this.highest + 1; at <= counter; at += 1) this.seen[at % windowSize] = 0;
    }
    this.highest = counter;
  }
}

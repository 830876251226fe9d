/** The number of lines in flight with which an import begins, and below which it never goes. */
export const concurrencyMin = 64;
export const concurrencyMax = 1_024;
/** An import keeps fewer lines in flight if the cluster takes this long to answer a line. */
const slowMs = 500;

/**
 * Chooses how many lines an import keeps in flight. More lines give larger batches and therefore
 * more throughput. If a quota or a slow cluster limits the rate, extra lines would only time out.
 */
export class ConcurrencyWindow {
  size: number;

  /** With `fixedSize`, an import always keeps that many lines in flight, whatever the latency. */
  constructor(private readonly fixedSize?: number) {
    this.size = fixedSize ?? concurrencyMin;
  }

  /**
   * Once the window is full, the import pauses until fewer lines than this are in flight. Replacing
   * each line as it ends would spread a few lines over all partitions, in many small messages.
   */
  get refillBelow(): number {
    return this.fixedSize ?? Math.max(concurrencyMin, this.size / 2);
  }

  lineEnded(durationMs: number): void {
    if (this.fixedSize !== undefined) return;
    const size = this.size + (durationMs < slowMs ? 1 : -1);
    this.size = Math.min(concurrencyMax, Math.max(concurrencyMin, size));
  }
}

/** Fraction of a CPU core at which a node that leads all partitions counts as busy. */
const BUSY = 0.95;
/**
 * Fraction of a CPU core at which a node counts as busy while leaders are spread out. Leading all
 * partitions would more than double its work.
 */
const BUSY_APART = 0.6;
/** Seconds, roughly, after a node was busy before leaders may be concentrated again. */
const REST = 60;

/**
 * Tracks whether a node has spare CPU. While all nodes do, one node leads every partition, so that
 * commands are received, written and replicated in a few large batches. Leaders are spread out when
 * that node gets busy. A node that leads nothing never counts as busy, because giving it partitions
 * to lead would not help.
 */
export class LoadMonitor {
  private rest = 0;

  /**
   * Returns true if the node has spare CPU. Call once per second with its recent use of one core.
   */
  sample(use: number, leads: boolean, areTogether: boolean): boolean {
    if (leads && use >= (areTogether ? BUSY : BUSY_APART)) this.rest = REST;
    else if (this.rest > 0) this.rest -= 1;
    return this.rest === 0;
  }
}

/** Fraction of a CPU core at which a node that leads all partitions counts as busy. */
const BUSY = 0.95;
/**
 * CPU use, as a fraction of one core, at which a node counts as busy while the partition leaders
 * are spread over several nodes. The threshold is low because moving all leaders to this node would
 * more than double its work.
 */
const BUSY_APART = 0.6;
/**
 * Approximate number of seconds for which a node must not have been busy before all partition
 * leaders may be moved to one node again.
 */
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
   * Records the node's recent CPU use as a fraction of one core, and returns true if the node has
   * spare CPU. Must be called once per second.
   */
  sample(use: number, leads: boolean, areTogether: boolean): boolean {
    if (leads && use >= (areTogether ? BUSY : BUSY_APART)) this.rest = REST;
    else if (this.rest > 0) this.rest -= 1;
    return this.rest === 0;
  }
}

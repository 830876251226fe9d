import { backoffMs, type PartitionId } from '@metad/foundation';
import type { LeadershipTransfer } from './leadership-plan.js';

/** The pause between two transfers of one partition by the same node. Its unit is a balancing step. */
const BACKOFF_STEPS = { baseMs: 1, capMs: 256 };
/** A partition's backoff is reset if no transfer is needed for this many steps after its end. */
const backoffResetSteps = 30;

/**
 * Makes repeated transfers of one partition back off exponentially. Every transfer pauses its
 * partition, and its target can be unable to take over for a long time.
 */
export class TransferBackoff {
  private steps = 0;
  private readonly backoffs = new Map<PartitionId, { attempts: number; until: number }>();

  /** Returns the number of recent attempts to transfer the partition. */
  attemptsOf(partition: PartitionId): number {
    return this.backoffs.get(partition)?.attempts ?? 0;
  }

  /** Runs one balancing step, and returns at most `transfersMax` of the transfers to start now. */
  admit(wanted: readonly LeadershipTransfer[], transfersMax: number): LeadershipTransfer[] {
    this.steps += 1;
    for (const [partition, { until }] of this.backoffs) {
      if (this.steps > until + backoffResetSteps) this.backoffs.delete(partition);
    }
    const transfers = wanted
      .filter(({ partition }) => this.steps >= (this.backoffs.get(partition)?.until ?? 0))
      .slice(0, transfersMax);
    for (const { partition } of transfers) {
      const attempts = this.attemptsOf(partition) + 1;
      const until = this.steps + backoffMs(BACKOFF_STEPS, attempts);
      this.backoffs.set(partition, { attempts, until });
    }
    return transfers;
  }
}

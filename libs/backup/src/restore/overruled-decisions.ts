import type { EntryReference } from '@metad/state-machine';
import { RestoreRefused } from './restore-time.js';

/**
 * Thrown when a survivor's log ends with decisions that a later leader overruled. See
 * `RestoredTransactions.unfulfillableDecisions`.
 */
export class OverruledDecisions extends Error {
  constructor(readonly decisions: readonly EntryReference[]) {
    super('the restored partitions disagree about the outcome of a transaction');
  }
}

/** Runs a restore, and repeats it with the entries before which their logs must end. */
export async function retryWithoutOverruledDecisions<Result>(
  restore: (overruled: readonly EntryReference[]) => Promise<Result>,
): Promise<Result> {
  try {
    return await restore([]);
  } catch (error) {
    if (!(error instanceof OverruledDecisions)) throw error;
    // Raft committed nothing from these entries on, so no other log is shortened by their removal.
    return restore(error.decisions).catch((again: unknown) => {
      if (!(again instanceof OverruledDecisions)) throw again;
      throw new RestoreRefused(`${again.message}: restore with --keep-partial-transactions`);
    });
  }
}

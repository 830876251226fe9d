import { lastAttemptErrorOf, MetadError } from '@metad/contract';
import type { ClientCore } from '../client-core.js';

/** Time after which a client tries the lock queue again in a cluster that had none. */
export const queueRetryMs = 60_000;

/** The monotonic time at which the cluster last rejected the field `wait` of each client. */
const rejectedAt = new WeakMap<ClientCore, number>();

export const mayHaveLockQueue = (core: ClientCore): boolean =>
  core.clock.monotonic() - (rejectedAt.get(core) ?? -Infinity) >= queueRetryMs;

export function recordMissingLockQueue(core: ClientCore): void {
  rejectedAt.set(core, core.clock.monotonic());
}

/** Recognizes the answer to `wait` of a cluster below level 4, or of a node before release 0.4. */
export function isMissingLockQueue(error: unknown): boolean {
  if (!(error instanceof MetadError)) return false;
  const { rule, faults } = lastAttemptErrorOf(error).details as {
    rule?: string;
    faults?: { field: string }[];
  };
  return rule === 'feature-level' || faults?.some(({ field }) => field === 'wait') === true;
}

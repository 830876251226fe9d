import { waitOrAbort } from '../call/abort.js';
import { retryBackoffMs } from '../call/backoff.js';
import { tryClaim, type ClaimOptions } from './claim.js';
import type { CoordinationContext } from './context.js';
import { isTransient } from './errors.js';
import type { Lease, LockKey } from './lease.js';
import type { ShardView } from './shard-view.js';

/**
 * Waits until a shard is claimed and no other claim covers any of the shard's keys. Keeps waiting
 * while the cluster is unavailable. Rejects if the signal aborts or the claim can never succeed.
 *
 * The claim alone excludes other owners of the same shard id. After a split or a merge, however, a
 * claim with another id can cover the same keys. Of any two claims, the owner of the later one sees
 * the earlier one in its view, and waits until the earlier one is gone or is known not to overlap.
 */
export async function acquireShard(
  context: CoordinationContext,
  view: ShardView,
  key: LockKey,
  options: ClaimOptions,
): Promise<Lease> {
  for (;;) {
    const lease = await claimWhenFree(context, view, key, options);
    const signal = AbortSignal.any([options.signal, lease.signal]);
    try {
      await view.untilCaughtUp(() => view.contains(lease), signal);
      await view.until(() => view.contains(lease) && view.claimsMatchMap(), signal);
      return lease;
    } catch (error) {
      await lease.release();
      if (options.signal.aborted) throw error;
    }
  }
}

async function claimWhenFree(
  context: CoordinationContext,
  view: ShardView,
  key: LockKey,
  options: ClaimOptions,
): Promise<Lease> {
  const { clock, backoff, random } = context.core;
  const { signal } = options;
  for (let failures = 0; ;) {
    await view.until(() => view.ownerOf(key) === undefined, signal);
    const { revision } = view;
    try {
      const lease = await tryClaim(context, key, options, 'bypass');
      if (lease !== null) return lease;
      failures = 0;
      await view.untilCaughtUp(() => view.revision > revision, signal);
    } catch (error) {
      if (signal.aborted || !isTransient(error)) throw error;
      failures += 1;
      await waitOrAbort(clock, retryBackoffMs(backoff, failures, random, 1), signal);
    }
  }
}

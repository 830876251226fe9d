import { abortReason } from '../call/abort.js';
import type { Fenced } from '../transaction/transaction-types.js';
import { checkArgument, checkOptions, checks, ttlMsDefault } from './check-options.js';
import { tryClaim, type ClaimOptions } from './claim.js';
import type { CoordinationContext } from './context.js';
import { reportError } from './errors.js';
import type { Lease, LockKey } from './lease.js';
import { acquire } from './lock-queue.js';
import { clientClosedError } from './open-handles.js';

export interface TryLockOptions {
  /**
   * Time after which the cluster frees the lock of a holder that has stopped renewing it, in
   * milliseconds. Default 15,000.
   */
  readonly ttlMs?: number | undefined;
  /**
   * A label that identifies the holder to observers. The client appends `#` and a random suffix for
   * each acquisition. Default: the host name and the process id.
   */
  readonly owner?: string | undefined;
}

export interface LockOptions extends TryLockOptions {
  /**
   * Cancels the wait, so that `lock` throws the signal's reason. A lock that is granted at that
   * moment is released. The signal has no effect once the lock is acquired.
   */
  readonly signal?: AbortSignal | undefined;
}

/** An acquired lock, which the client renews until it is released or lost. */
export interface Lock {
  readonly name: string;
  /** The name under which the cluster knows this acquisition. */
  readonly owner: string;
  /** A number that is higher than the fence of every earlier holder of the lock. */
  readonly fence: number;
  /**
   * Aborts when the lock is released or lost, before the cluster can give it to another owner.
   * Reading `aborted` or calling `throwIfAborted()` checks the clock, and is correct right after the
   * process was paused. Listeners and derived signals learn of the loss when timers run again.
   *
   * `client.close()` also aborts the signal. It then keeps the lock until the holder calls
   * `release()`, for at most `closeTimeoutMs`.
   */
  readonly signal: AbortSignal;
  /**
   * Aborts `signal` and frees the lock. Can be called repeatedly, and never rejects. If the cluster
   * cannot be reached within 5 seconds, the lock is left to expire.
   */
  release(): Promise<void>;
}

/** Returns the key of the record behind the lock or election with the given name. */
export const lockKeyOf = (name: string): LockKey => ({ group: name, name: 'lock' });

export async function lock(
  context: CoordinationContext,
  name: string,
  options: LockOptions,
): Promise<Lock & Fenced> {
  const { ttlMs, owner, signal } = checks;
  checkArgument('lock', 'name', name, checks.lockName);
  checkOptions('lock', options, { ttlMs, owner, signal });
  return (await openLock(context, name, options, acquire)) as Lock & Fenced;
}

export async function tryLock(
  context: CoordinationContext,
  name: string,
  options: TryLockOptions,
): Promise<(Lock & Fenced) | null> {
  const { ttlMs, owner } = checks;
  checkArgument('tryLock', 'name', name, checks.lockName);
  checkOptions('tryLock', options, { ttlMs, owner });
  return openLock(context, name, options, tryClaim);
}

/** Obtains a lease with `take`, and makes `client.close()` cancel the attempt or wait for the release. */
async function openLock(
  context: CoordinationContext,
  name: string,
  { ttlMs = ttlMsDefault, owner, signal }: LockOptions,
  take: (
    context: CoordinationContext,
    key: LockKey,
    options: ClaimOptions,
  ) => Promise<Lease | null>,
): Promise<(Lock & Fenced) | null> {
  signal?.throwIfAborted();
  const waiting = new AbortController();
  const cancel = (): void => waiting.abort(signal?.reason);
  let lease: Lease | null = null;
  const { handles } = context.core;
  const forget = handles.add(async () => {
    waiting.abort(clientClosedError());
    if (lease !== null) await waitForRelease(context, name, lease);
    await (await taking)?.release();
  });
  signal?.addEventListener('abort', cancel, { once: true });
  const taking = take(context, lockKeyOf(name), { ttlMs, owner, signal: waiting.signal });
  try {
    lease = await taking;
  } finally {
    signal?.removeEventListener('abort', cancel);
    if (lease === null) forget();
  }
  if (lease === null) return null;
  const held = lease;
  void held.ended.then(forget);
  if (waiting.signal.aborted) {
    void held.release();
    throw abortReason(waiting.signal);
  }
  const release = (): Promise<void> => held.release();
  return {
    name,
    owner: held.owner,
    fence: held.fence,
    held: lease.held,
    signal: held.signal,
    release,
  };
}

/** Tells the holder to stop. Releasing the lock for it would let a second holder start beside it. */
async function waitForRelease(
  { core }: CoordinationContext,
  name: string,
  lease: Lease,
): Promise<void> {
  const { closeTimeoutMs } = core.handles;
  lease.drain(clientClosedError(), closeTimeoutMs, () => {
    const message = `release() was not called within ${closeTimeoutMs} ms of closing the client (closeTimeoutMs); the lock is left to expire`;
    reportError(`lock ${name}`, new Error(message), undefined);
  });
  if (core.clock.isClusterClosing?.() !== true) await lease.ended;
}

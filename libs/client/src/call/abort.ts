import type { Clock } from '@metad/foundation';

/** Returns the abort signal's reason as an Error that can be thrown. */
export function abortReason(signal: AbortSignal): Error {
  const reason: unknown = signal.reason;
  return reason instanceof Error ? reason : new Error('the call was aborted', { cause: reason });
}

/** Resolves with `promise`, or rejects with the signal's reason as soon as it is aborted. */
export function rejectOnAbort<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  if (signal.aborted) return Promise.reject(abortReason(signal));
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(abortReason(signal));
    signal.addEventListener('abort', onAbort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}

/** Resolves after `waitMs`, or rejects with the signal's reason as soon as it is aborted. */
export function waitOrAbort(
  clock: Clock,
  waitMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (waitMs === 0) return Promise.resolve();
  let cancel = (): void => {};
  const waiting = new Promise<void>((resolve) => (cancel = clock.after(waitMs, resolve)));
  // A timer that is left running after an abort would keep the process alive.
  return rejectOnAbort(waiting, signal).finally(cancel);
}

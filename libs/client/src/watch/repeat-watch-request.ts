import { MetadError } from '@metad/contract';
import { delay } from '@metad/foundation';
import { abortReason } from '../call/abort.js';
import type { ClientCore } from '../client-core.js';
import { clientClosedError } from '../coordination/open-handles.js';
import { createWatchTransport, mayRetry } from './watch-wire.js';

const pauseMs = 100;

interface Repetition {
  readonly timeoutMs: number;
  /** Sends a request again at this interval while it is unanswered. The first outcome counts. */
  readonly resendMs?: number;
  readonly signal?: AbortSignal | undefined;
  /** Returns the next request, without its filter. */
  build(): object;
  isDone(reply: object): boolean;
  /** Returns the error for a timeout. By default, that is the error of the last request. */
  timeoutError?(): MetadError | null;
}

/** Sends a request about a kind on its watch subject, until a reply is final or an error is permanent. */
export function repeatWatchRequest(
  core: ClientCore,
  namespace: string,
  kind: string,
  repetition: Repetition,
): Promise<void> {
  const { timeoutMs, resendMs, signal } = repetition;
  const transport = createWatchTransport(core, namespace, { kind });
  let lastError = new MetadError(
    'DEADLINE_EXCEEDED',
    `no node has answered within ${timeoutMs} ms`,
  );
  let hasEnded = false;
  let cancelResend = (): void => undefined;

  const send = (): Promise<object> =>
    new Promise<object>((resolve, reject) => {
      const sendOnce = (): void => {
        if (resendMs !== undefined) cancelResend = core.clock.after(resendMs, sendOnce);
        transport.open({ ...repetition.build(), filter: { kind } }).then(resolve, reject);
      };
      sendOnce();
    }).finally(() => cancelResend());

  const repeat = async (): Promise<void> => {
    for (let failures = 0; !hasEnded;) {
      try {
        if (repetition.isDone(await send())) return;
        if (!hasEnded) await delay(core.clock, pauseMs);
      } catch (error) {
        if (!(error instanceof MetadError) || !mayRetry(error)) throw error;
        lastError = error;
        if (!hasEnded) await transport.backoff((failures += 1), error);
      }
    }
  };

  const cleanups: (() => void)[] = [];
  return new Promise<void>((resolve, reject) => {
    const abort = (): void => reject(abortReason(signal as AbortSignal));
    if (signal?.aborted) return abort();
    signal?.addEventListener('abort', abort);
    cleanups.push(
      () => signal?.removeEventListener('abort', abort),
      core.onClose(() => reject(clientClosedError())),
      core.clock.after(timeoutMs, () => reject(repetition.timeoutError?.() ?? lastError)),
    );
    repeat().then(resolve, reject);
  }).finally(() => {
    hasEnded = true;
    cancelResend();
    for (const cleanup of cleanups) cleanup();
  });
}

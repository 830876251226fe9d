import { useEffect, useState } from 'preact/hooks';
import { errorMessageForDisplay } from '../dialogs/dialog.js';

/** The state of an asynchronous request. The previous result is kept while a new one loads. */
export interface AsyncResult<Answer> {
  readonly answer?: Answer;
  readonly fault?: string;
  readonly isWaiting: boolean;
}

/**
 * A hook that calls the async function `ask` whenever a value in the dependency list `about`
 * changes. The result of a call is ignored if a newer call has started.
 */
export function useAsyncResult<Answer>(
  ask: () => Promise<Answer>,
  about: readonly unknown[],
): AsyncResult<Answer> {
  const [asked, set] = useState<AsyncResult<Answer>>({ isWaiting: true });
  useEffect(() => {
    let isWanted = true;
    set((before) => ({ ...before, isWaiting: true }));
    ask().then(
      (answer) => void (isWanted && set({ answer, isWaiting: false })),
      (error: unknown) =>
        void (isWanted && set({ fault: errorMessageForDisplay(error), isWaiting: false })),
    );
    return () => void (isWanted = false);
  }, about);
  return asked;
}

const pollIntervalMs = 2_000;

export interface PolledResult<Answer> extends AsyncResult<Answer> {
  readonly retry: () => void;
}

/**
 * Like `useAsyncResult`, but calls `ask` again a short time after each answer, as long as `isPolled`
 * is true or returns true for that answer. Polling stops at an error, until `retry` is called.
 */
export function usePolledResult<Answer>(
  ask: () => Promise<Answer>,
  about: readonly unknown[],
  isPolled: boolean | ((answer: Answer | undefined) => boolean) = true,
): PolledResult<Answer> {
  const [round, setRound] = useState(0);
  const result = useAsyncResult(ask, [...about, round]);
  const isPolling = typeof isPolled === 'boolean' ? isPolled : isPolled(result.answer);
  const retry = (): void => setRound((before) => before + 1);
  useEffect(() => {
    if (!isPolling || result.isWaiting || result.fault !== undefined) return undefined;
    const timer = setTimeout(retry, pollIntervalMs);
    return () => clearTimeout(timer);
  }, [result, isPolling]);
  return { ...result, retry };
}

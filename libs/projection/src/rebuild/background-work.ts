/**
 * Runs `main`, which chooses when `background` starts. `isRunning` returns false once `main` has
 * ended. Even after an error, the call ends only when both have, so that the caller can then write
 * or drop the tables that they use.
 */
export async function runWithBackgroundWork<T>(
  main: (startBackground: () => void) => Promise<T>,
  background: (isRunning: () => boolean) => Promise<void>,
): Promise<T> {
  let isRunning = true;
  let working = Promise.resolve();
  try {
    return await main(() => {
      working = background(() => isRunning);
      // Prevent an unhandled rejection until `working` is awaited below.
      working.catch(() => undefined);
    });
  } finally {
    isRunning = false;
    await working;
  }
}

/**
 * Waits until `work` settles or `ms` milliseconds pass.
 * If `work` rejects in time, the error is rethrown; a later rejection is ignored.
 */
export async function waitForPromiseOrTimeout(ms: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const end = new Promise<void>((resolve) => (timer = setTimeout(resolve, ms)));
  try {
    await Promise.race([work, end]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Waits for `work` for at most `ms`. Used during shutdown, when the other side may no longer
 * respond. An error from `work` is rethrown within the time limit and ignored after it.
 */
export async function waitAtMost(ms: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const end = new Promise<void>((resolve) => (timer = setTimeout(resolve, ms)));
  try {
    await Promise.race([work, end]);
  } finally {
    clearTimeout(timer);
  }
}

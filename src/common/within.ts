/**
 * Waits for `work`, but not longer than `ms`: for good-byes to a part that may not answer any more.
 * What `work` rejects with is thrown within that time, and without interest after it.
 */
export async function within(ms: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const end = new Promise<void>((resolve) => (timer = setTimeout(resolve, ms)));
  try {
    await Promise.race([work, end]);
  } finally {
    clearTimeout(timer);
  }
}

import type { Clock } from '@metad/foundation';

/**
 * Maximum number of copies of one request. If one of three nodes is running, all copies miss it about
 * once in ten million times.
 */
export const copiesMax = 40;

/**
 * Repeats a read-only request at even intervals within `timeoutMs`, until one copy has an outcome.
 * The broker gives each copy to a random node, and it may choose a node that is frozen. The first
 * copy's timeout ends the wait if no node answers.
 */
export async function firstReply<Reply>(
  clock: Clock,
  timeoutMs: number,
  send: () => Promise<Reply>,
): Promise<Reply> {
  let cancel = (): void => undefined;
  try {
    return await new Promise<Reply>((resolve, reject) => {
      const sendCopy = (number: number): void => {
        send().then(resolve, reject);
        if (number === copiesMax) return;
        cancel = clock.after(timeoutMs / copiesMax, () => sendCopy(number + 1));
      };
      sendCopy(1);
    });
  } finally {
    cancel();
  }
}

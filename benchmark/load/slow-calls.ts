import { setTimeout as sleep } from 'node:timers/promises';

const callEveryMs = 20;
/** A call counts as slow if it fails or takes longer than this. */
const slowCallMs = 250;

/** Resolves with true if the call has succeeded. */
export type Call = (number: number) => Promise<boolean>;

/** Starts a call every 20 ms for `seconds`. Returns for each, in order, whether it was slow. */
export async function findSlowCalls(call: Call, seconds: number): Promise<boolean[]> {
  const startedAt = performance.now();
  const calls: Promise<boolean>[] = [];
  for (let number = 0; number < (seconds * 1_000) / callEveryMs; number += 1) {
    await sleep(Math.max(0, startedAt + number * callEveryMs - performance.now()));
    const hasFailed = call(number).then(
      (hasSucceeded) => !hasSucceeded,
      () => true,
    );
    calls.push(Promise.race([hasFailed, sleep(slowCallMs, true)]));
  }
  return Promise.all(calls);
}

export const countSlow = (calls: readonly boolean[]): number => calls.filter(Boolean).length;

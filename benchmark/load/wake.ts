import { setTimeout as sleep } from 'node:timers/promises';

/** A cluster whose processes can be paused and resumed. */
export interface PausableCluster {
  pause(): void;
  resume(): void;
  /** Returns the current leaders and their terms, or null while there is no leader. */
  leaders(): Promise<string | null>;
}

const lookEveryMs = 60;
/** Number of consecutive polls that must return the same leaders. */
const steadyLooks = 6;
const looksMax = 1_000;

/**
 * Resumes one cluster and pauses all others. Resolves once its leaders are stable, because a
 * cluster that was paused may hold elections first.
 */
export async function resumeExclusively(
  one: PausableCluster,
  all: readonly PausableCluster[],
): Promise<void> {
  for (const other of all) if (other !== one) other.pause();
  one.resume();
  let known: string | null = null;
  for (let looks = 0, same = 0; same < steadyLooks; looks += 1) {
    if (looks === looksMax) throw new Error('the resumed cluster did not elect stable leaders');
    const found = await one.leaders();
    same = found !== null && found === known ? same + 1 : 0;
    known = found;
    await sleep(lookEveryMs);
  }
}

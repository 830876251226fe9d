/**
 * Selects the system suites of the gate. The selection depends only on the files and the history,
 * so one commit always runs the same suites.
 */
import { bootsMachines, isCoreSuite, totalSeconds, type Suite } from './suites.js';

/**
 * The limit for the sum of the suites' times. Three suites run at once, so they take a third of it.
 * That keeps `.ci/run` under 25 minutes on two cores with Node 24.
 */
export const gateSecondsMax = 1_820;
/** A longer suite would still run when all others have ended. */
const suiteSecondsMax = 600;

/** Returns the core of `suites`, and as many of `affected` as fit, preferring the first. */
export function selectForGate(suites: readonly Suite[], affected: readonly Suite[]): Suite[] {
  const selected = suites.filter(isCoreSuite);
  let secondsLeft = gateSecondsMax - totalSeconds(selected);
  for (const suite of affected) {
    if (isCoreSuite(suite) || bootsMachines(suite)) continue;
    if (suite.seconds > Math.min(secondsLeft, suiteSecondsMax)) continue;
    selected.push(suite);
    secondsLeft -= suite.seconds;
  }
  return selected;
}

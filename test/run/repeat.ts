import type { RunSummary } from './summary.js';

/** If more suites than this fail, the change itself is the likely cause, and none is repeated. */
export const repeatedSuitesMax = 5;

/**
 * Runs each failed suite once more with `runAlone`, and returns the run with the second results.
 * A suite keeps its first result unless the second run ended normally and reported that suite.
 */
export async function repeatFailedSuites(
  first: RunSummary,
  runAlone: (path: string) => Promise<RunSummary>,
): Promise<RunSummary> {
  const failed = first.suites.filter(({ status }) => status === 'failed');
  if (failed.length > repeatedSuitesMax) return first;
  let run = first;
  for (const suite of failed) {
    const second = await runAlone(suite.name);
    const result = second.error === null && second.suites.find(({ name }) => name === suite.name);
    const repeated = result ? { ...result, firstMessage: suite.message } : suite;
    run = {
      ...run,
      seconds: run.seconds + second.seconds,
      cpuSeconds: second.cpuSeconds,
      suites: run.suites.map((one) => (one === suite ? repeated : one)),
    };
  }
  return run;
}

import type { JobOutcome } from './model-state.js';

/** Returns the number of wrong rows that a job has left in the live tables, or null if it cannot tell. */
function differingRowsAfter(outcome: JobOutcome): number | null {
  if ('error' in outcome) return null;
  return outcome.type === 'rebuild' ? 0 : outcome.report.differingRows;
}

const findLatestComparison = (outcomes: readonly JobOutcome[]): JobOutcome | undefined =>
  outcomes.findLast((outcome) => differingRowsAfter(outcome) !== null);

/** Returns what the latest verification has found, or 0 if a rebuild has mended it. */
export function countDifferences(outcomes: readonly JobOutcome[]): number {
  const latest = findLatestComparison(outcomes);
  return (latest && differingRowsAfter(latest)) ?? 0;
}

/** Keeps the last `count` outcomes, and also the latest comparison, so that failing jobs cannot hide a difference. */
export function keepLatestOutcomes(outcomes: readonly JobOutcome[], count: number): JobOutcome[] {
  const comparison = findLatestComparison(outcomes);
  return outcomes.filter((one, at) => one === comparison || at >= outcomes.length - count);
}

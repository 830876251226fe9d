/** The combined results of all checks in one cluster test run. */
export interface Findings {
  /** Descriptions of violated guarantees. */
  readonly violations: readonly string[];
  /** Descriptions of checks that were inconclusive or could not run. Any entry prevents a pass. */
  readonly doubts: readonly string[];
  readonly counts: Readonly<Record<string, OperationCount>>;
}

export interface OperationCount {
  readonly answered: number;
  readonly unknown: number;
  readonly failed: number;
}

export interface RunVerdict {
  readonly verdict: 'PASS' | 'FAIL' | 'NO PASS';
  readonly reasons: readonly string[];
}

/** Minimum number of answered operations for a run to count as a meaningful test. */
export const answeredMin = 200;
const answeredShareMin = 0.3;
const rejectionsWithoutSuccessMax = 100;

/**
 * Returns the verdict of a run. FAIL means that a guarantee was violated. NO PASS means that no
 * violation was found but the run was inconclusive: a check did not finish, too few operations were
 * answered, or one type of operation never was.
 */
export function judge({ violations, doubts, counts }: Findings): RunVerdict {
  if (violations.length > 0) return { verdict: 'FAIL', reasons: violations };
  const reasons = [...doubts, ...tooLittle(counts)];
  return { verdict: reasons.length > 0 ? 'NO PASS' : 'PASS', reasons };
}

function tooLittle(counts: Findings['counts']): string[] {
  const rows = Object.entries(counts);
  const sum = (pick: (count: OperationCount) => number): number =>
    rows.reduce((total, [, count]) => total + pick(count), 0);
  const answered = sum((count) => count.answered);
  const all = answered + sum((count) => count.unknown) + sum((count) => count.failed);
  // Whether a rare command succeeds depends on timing, so a few rejections count as answers.
  const isRareAndRejected = (name: string): boolean => {
    const rejections = counts[`${name} refused`]?.answered ?? 0;
    return rejections > 0 && rejections <= rejectionsWithoutSuccessMax;
  };
  const reasons = rows
    .filter(([name, count]) => count.answered === 0 && !isRareAndRejected(name))
    .map(([name]) => `${name} was never answered`);
  if (answered < answeredMin) reasons.push(`only ${answered} operations were answered`);
  if (answered < all * answeredShareMin) {
    reasons.push(`only ${answered} of ${all} operations were answered`);
  }
  return reasons;
}

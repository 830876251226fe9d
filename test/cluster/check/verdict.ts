/** The combined results of all checks in one cluster test run. */
export interface Findings {
  /** Descriptions of violated guarantees. */
  readonly violations: readonly string[];
  /** Descriptions of checks that were inconclusive or could not run. Any entry prevents a pass. */
  readonly doubts: readonly string[];
  readonly counts: Readonly<Record<string, OperationCount>>;
  /** How often the events that the run is meant to test happened before healing. */
  readonly coverage: Readonly<Record<string, { readonly count: number; readonly min: number }>>;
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
/** All operations of a rare type can fall into outages, up to about this number. */
const unansweredByChanceMax = 8;

/**
 * Returns the verdict of a run. FAIL means that a guarantee was violated. NO PASS means that no
 * violation was found but the run was inconclusive: a check did not finish, too few operations were
 * answered, one type of operation never was, or the coverage is too low.
 */
export function judge({ violations, doubts, counts, coverage }: Findings): RunVerdict {
  if (violations.length > 0) return { verdict: 'FAIL', reasons: violations };
  const reasons = [...doubts, ...tooLittle(counts)];
  for (const [name, { count, min }] of Object.entries(coverage)) {
    if (count < min) reasons.push(`only ${count} ${name}, but a pass needs ${min}`);
  }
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
    .filter(
      ([name, { unknown, failed }]) =>
        unknown + failed > unansweredByChanceMax || `${name} refused` in counts,
    )
    .map(([name]) => `${name} was never answered`);
  if (answered < answeredMin) reasons.push(`only ${answered} operations were answered`);
  if (answered < all * answeredShareMin) {
    reasons.push(`only ${answered} of ${all} operations were answered`);
  }
  return reasons;
}

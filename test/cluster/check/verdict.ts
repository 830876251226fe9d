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

/**
 * The operation that prepares the transfers. It can take effect only once, so if that reply is lost, it
 * is never seen to succeed. The transfers show that it has.
 */
export const OPEN_ACCOUNTS = 'open accounts';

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
/** A precondition can lose every race for its record, up to about this number. */
const lostRacesMax = 100;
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
  const names = new Set(rows.map(([name]) => name.replace(/ refused$/, '')));
  names.delete(OPEN_ACCOUNTS);
  const reasons = [...names].flatMap((name) => missingSuccess(counts, name) ?? []);
  if (answered < answeredMin) reasons.push(`only ${answered} operations were answered`);
  if (answered < all * answeredShareMin) {
    reasons.push(`only ${answered} of ${all} operations were answered`);
  }
  return reasons;
}

/** Describes an operation that never succeeded. Returns null if it did, or if chance explains it. */
function missingSuccess(counts: Findings['counts'], name: string): string | null {
  const hasSucceeded = (operation: string): boolean => (counts[operation]?.answered ?? 0) > 0;
  if (hasSucceeded(name)) return null;
  const rejections = counts[`${name} refused`]?.answered ?? 0;
  if (rejections === 0) {
    const { unknown = 0, failed = 0 } = counts[name] ?? {};
    return unknown + failed > unansweredByChanceMax ? `${name} was never answered` : null;
  }
  // Races explain the rejections only if the command works without a precondition, and
  // preconditions work with another command.
  const hasLostRaces =
    rejections <= lostRacesMax &&
    hasSucceeded(name.replace(/ with expect$/, '')) &&
    Object.keys(counts).some((other) => other.endsWith(' with expect') && hasSucceeded(other));
  return hasLostRaces ? null : `${name} never succeeded, and was rejected ${rejections} times`;
}

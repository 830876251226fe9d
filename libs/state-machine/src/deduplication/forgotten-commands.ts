/** Namespaces told apart; those that come later share one account. */
const NAMESPACES_MAX = 4_096;
/** Number of that account. */
export const SHARED = 0;
/** Runs of ids kept for each namespace; beyond it the two that are nearest become one. */
const RUNS_MAX = 8;
/** Ids made so soon after one another belong to one run. */
const RUN_GAP_MS = 60_000;

/** First and last moment of each run, ascending. */
type Runs = number[];

/** As an image holds it. */
export interface ForgottenImage {
  readonly namespaces: readonly string[];
  /** By number. */
  readonly runs: readonly (readonly number[])[];
}

/**
 * When the command ids were made that are no longer remembered, by namespace: an id of version 7
 * says so itself. It is compared with other ids alone, so that no server's clock takes part. Kept
 * as a few runs of time, not as one limit: a single client whose clock is a year ahead would
 * otherwise have all new commands of its namespace refused for a year.
 */
export class ForgottenCommands {
  private readonly numbers = new Map<string, number>();
  private runs: Runs[] = [[]];

  /** The same as `numberOf` for a namespace that has one. */
  knownNumberOf(namespace: string): number {
    return this.numbers.get(namespace) ?? SHARED;
  }

  /** What stands for a namespace in the rows of its commands. */
  numberOf(namespace: string): number {
    const known = this.numbers.get(namespace);
    if (known !== undefined) return known;
    if (this.numbers.size >= NAMESPACES_MAX) return SHARED;
    this.runs.push([]);
    this.numbers.set(namespace, this.runs.length - 1);
    return this.runs.length - 1;
  }

  /** An id of this namespace, made at `madeAt`, is forgotten. */
  add(number: number, madeAt: number): void {
    const runs = this.runs[number] as Runs;
    let at = 0;
    while (at < runs.length && madeAt > (runs[at + 1] as number) + RUN_GAP_MS) at += 2;
    if (at < runs.length && madeAt >= (runs[at] as number) - RUN_GAP_MS) {
      runs[at] = Math.min(runs[at] as number, madeAt);
      runs[at + 1] = Math.max(runs[at + 1] as number, madeAt);
      return;
    }
    runs.splice(at, 0, madeAt, madeAt);
    if (runs.length > RUNS_MAX * 2) joinNearest(runs);
  }

  /** Whether an id made at `madeAt` may be among those that are forgotten. */
  mayHold(namespace: string, madeAt: number): boolean {
    const runs = this.runs[this.knownNumberOf(namespace)] as Runs;
    for (let at = 0; at < runs.length; at += 2) {
      if (madeAt >= (runs[at] as number) && madeAt <= (runs[at + 1] as number)) return true;
    }
    return false;
  }

  image(): ForgottenImage {
    return { namespaces: [...this.numbers.keys()], runs: this.runs.map((runs) => [...runs]) };
  }

  restore({ namespaces, runs }: ForgottenImage): void {
    for (const [at, namespace] of namespaces.entries()) this.numbers.set(namespace, at + 1);
    this.runs = runs.map((each) => [...each]);
  }
}

function joinNearest(runs: Runs): void {
  let nearest = 2;
  const gapBefore = (at: number): number => (runs[at] as number) - (runs[at - 1] as number);
  for (let at = 4; at < runs.length; at += 2) if (gapBefore(at) < gapBefore(nearest)) nearest = at;
  runs.splice(nearest - 1, 2);
}

/** Maximum number of namespaces that get their own number. Later namespaces share one. */
const NAMESPACES_MAX = 4_096;
/** The number shared by all namespaces that appear after `NAMESPACES_MAX` is reached. */
export const SHARED_NAMESPACE_NUMBER = 0;
/** Maximum number of time ranges per namespace. Beyond it, the two closest ranges are merged. */
const RANGES_MAX = 8;
/** Command ids whose timestamps are at most this far apart belong to the same time range. */
const RANGE_GAP_MS = 60_000;

/** Time ranges as a flat list of start and end timestamps, in ascending order. */
type TimeRanges = number[];

/** The time ranges of evicted command ids, as stored in a snapshot. */
export interface EvictedCommandIdsSnapshot {
  readonly namespaces: readonly string[];
  /** Time ranges of evicted command ids, indexed by namespace number. */
  readonly runs: readonly (readonly number[])[];
}

/**
 * Tracks, per namespace, the timestamps of the UUIDv7 command ids that were evicted from the
 * deduplication table. Timestamps are compared only with those of other ids, so no server clock is
 * involved. They are kept as a few time ranges rather than one upper bound. Otherwise a single
 * client whose clock is a year ahead would get all new commands in its namespace rejected for a
 * year.
 */
export class EvictedCommandIds {
  private readonly numbers = new Map<string, number>();
  private runs: TimeRanges[] = [[]];

  /** Returns a namespace's number, or the shared number if it has none. Never assigns a number. */
  knownNumberOf(namespace: string): number {
    return this.numbers.get(namespace) ?? SHARED_NAMESPACE_NUMBER;
  }

  /** Returns the number that represents a namespace in command rows, assigning one if needed. */
  numberOf(namespace: string): number {
    const known = this.numbers.get(namespace);
    if (known !== undefined) return known;
    if (this.numbers.size >= NAMESPACES_MAX) return SHARED_NAMESPACE_NUMBER;
    this.runs.push([]);
    this.numbers.set(namespace, this.runs.length - 1);
    return this.runs.length - 1;
  }

  /** Records that a command id with timestamp `madeAt` was evicted from the numbered namespace. */
  add(number: number, madeAt: number): void {
    const runs = this.runs[number] as TimeRanges;
    let at = 0;
    while (at < runs.length && madeAt > (runs[at + 1] as number) + RANGE_GAP_MS) at += 2;
    if (at < runs.length && madeAt >= (runs[at] as number) - RANGE_GAP_MS) {
      runs[at] = Math.min(runs[at] as number, madeAt);
      runs[at + 1] = Math.max(runs[at + 1] as number, madeAt);
      return;
    }
    runs.splice(at, 0, madeAt, madeAt);
    if (runs.length > RANGES_MAX * 2) mergeClosestRanges(runs);
  }

  /** Returns true if a command id with timestamp `madeAt` may have been evicted. */
  mayContain(namespace: string, madeAt: number): boolean {
    const runs = this.runs[this.knownNumberOf(namespace)] as TimeRanges;
    for (let at = 0; at < runs.length; at += 2) {
      if (madeAt >= (runs[at] as number) && madeAt <= (runs[at + 1] as number)) return true;
    }
    return false;
  }

  image(): EvictedCommandIdsSnapshot {
    return { namespaces: [...this.numbers.keys()], runs: this.runs.map((runs) => [...runs]) };
  }

  restore({ namespaces, runs }: EvictedCommandIdsSnapshot): void {
    for (const [at, namespace] of namespaces.entries()) this.numbers.set(namespace, at + 1);
    this.runs = runs.map((each) => [...each]);
  }
}

function mergeClosestRanges(runs: TimeRanges): void {
  let nearest = 2;
  const gapBefore = (at: number): number => (runs[at] as number) - (runs[at - 1] as number);
  for (let at = 4; at < runs.length; at += 2) if (gapBefore(at) < gapBefore(nearest)) nearest = at;
  runs.splice(nearest - 1, 2);
}

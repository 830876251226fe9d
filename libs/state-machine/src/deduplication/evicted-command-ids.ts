/**
 * Maximum number of namespaces that the deduplication table identifies by a unique number. All
 * further namespaces share the number 0.
 */
const NAMESPACES_MAX = 4_096;
/**
 * The deduplication table assigns a unique number to each of the first `NAMESPACES_MAX` namespaces.
 * All later namespaces share this number.
 */
export const OVERFLOW_NAMESPACE_NUMBER = 0;
/**
 * Namespace number of the commands from a snapshot of release 0.1, which does not record a
 * command's namespace. Such a command is found in every namespace.
 */
export const ANY_NAMESPACE_NUMBER = 0xffff;
/**
 * Maximum number of time ranges that summarise a namespace's evicted command ids. If there would be
 * more, the two closest ranges are merged.
 */
const RANGES_MAX = 8;
/**
 * The timestamps of evicted command ids are stored as time ranges. A timestamp within this many
 * milliseconds of an existing range extends that range.
 */
const RANGE_GAP_MS = 60_000;
/** Release 0.1 assumed that a client's clock is at most this far ahead of the log time. */
export const CLIENT_CLOCK_AHEAD_MS_MAX = 5_000;

/** Time ranges as a flat list of start and end timestamps, in ascending order. */
type TimeRanges = number[];

/**
 * The snapshot form of `EvictedCommandIds`: for each namespace, the time ranges that cover the
 * timestamps of its evicted command ids.
 */
export interface EvictedCommandIdsSnapshot {
  readonly namespaces: readonly string[];
  /**
   * For each namespace number, the time ranges that cover the UUIDv7 timestamps of the command ids
   * evicted from the deduplication table.
   */
  readonly runs: readonly (readonly number[])[];
  /**
   * In every namespace, a command id with a timestamp up to this time may have been evicted.
   * Present only if the partition began at a snapshot of release 0.1, or in a new layout.
   */
  readonly allUntil?: number;
}

/**
 * Tracks, per namespace, the timestamps of the UUIDv7 command ids that were evicted from the
 * deduplication table. The timestamps are stored as a few time ranges. A command is rejected if the
 * timestamp in its id lies in such a range, because the command may be a retry. Only timestamps
 * from ids are compared, so server clocks do not matter.
 *
 * Storing only the highest timestamp would not work: one client whose clock is a year ahead would
 * cause all new commands in its namespace to be rejected for a year.
 *
 * A new command from a client whose clock is far behind can fall into a range and be rejected.
 */
export class EvictedCommandIds {
  private readonly numbers = new Map<string, number>();
  private runs: TimeRanges[] = [[]];
  private allUntil = -1;

  /**
   * Returns the number that identifies a namespace in the deduplication table, or
   * `OVERFLOW_NAMESPACE_NUMBER` if no number has been assigned to the namespace.
   */
  knownNumberOf(namespace: string): number {
    return this.numbers.get(namespace) ?? OVERFLOW_NAMESPACE_NUMBER;
  }

  /**
   * Returns the number that identifies a namespace in the deduplication table, assigning a new
   * number if needed.
   */
  numberOf(namespace: string): number {
    const known = this.numbers.get(namespace);
    if (known !== undefined) return known;
    if (this.numbers.size >= NAMESPACES_MAX) return OVERFLOW_NAMESPACE_NUMBER;
    this.runs.push([]);
    this.numbers.set(namespace, this.runs.length - 1);
    return this.runs.length - 1;
  }

  /**
   * Records the eviction of a command whose id has the timestamp `madeAt`. `number` identifies the
   * command's namespace.
   */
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

  /**
   * Records the eviction of a command whose namespace is unknown. Afterwards, all earlier ids count
   * as possibly evicted. The log time `appliedAt` limits the effect of a client with a wrong clock.
   */
  addWithoutNamespace(madeAt: number, appliedAt: number): void {
    const until = Math.min(madeAt, appliedAt + CLIENT_CLOCK_AHEAD_MS_MAX);
    this.allUntil = Math.max(this.allUntil, until);
  }

  /**
   * Returns true if the deduplication table may have evicted a command of this namespace whose
   * UUIDv7 id has the timestamp `madeAt`.
   */
  mayContain(namespace: string, madeAt: number): boolean {
    if (madeAt <= this.allUntil) return true;
    const runs = this.runs[this.knownNumberOf(namespace)] as TimeRanges;
    for (let at = 0; at < runs.length; at += 2) {
      if (madeAt >= (runs[at] as number) && madeAt <= (runs[at + 1] as number)) return true;
    }
    return false;
  }

  image(): EvictedCommandIdsSnapshot {
    return {
      namespaces: [...this.numbers.keys()],
      runs: this.runs.map((runs) => [...runs]),
      ...(this.allUntil >= 0 && { allUntil: this.allUntil }),
    };
  }

  restore({ namespaces, runs, allUntil = -1 }: EvictedCommandIdsSnapshot): void {
    this.allUntil = allUntil;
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

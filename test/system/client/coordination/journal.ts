/**
 * One line of a worker's output. `start` and `end` enclose a handler or a critical section, and
 * `live` lists the holds whose signals had not aborted. `at` is the machine's monotonic time.
 */
export type JournalLine =
  | { type: 'start'; at: number; hold: number; resource: string; fence: number }
  | { type: 'live'; at: number; holds: number[] }
  | { type: 'end'; at: number; hold: number };

/** One period in which a worker held a shard, a lock or a leadership. */
export interface Hold {
  readonly worker: string;
  readonly resource: string;
  readonly fence: number;
  readonly startedAt: number;
  /** The last time at which the worker found the signal live, or null if it never did. */
  lastLiveAt: number | null;
  /** The time at which the handler returned, or null if it is still running or was killed. */
  endedAt: number | null;
}

/** Collects the holds of one worker process from the lines that the process prints. */
export class Journal {
  readonly holds: Hold[] = [];

  constructor(private readonly worker: string) {}

  add(line: JournalLine): void {
    if (line.type === 'start') {
      const { resource, fence, at: startedAt } = line;
      const { worker } = this;
      this.holds[line.hold] = {
        worker,
        resource,
        fence,
        startedAt,
        lastLiveAt: null,
        endedAt: null,
      };
    } else if (line.type === 'end') {
      this.holds[line.hold]!.endedAt = line.at;
    } else {
      for (const hold of line.holds) this.holds[hold]!.lastLiveAt = line.at;
    }
  }
}

const describe = ({ worker, fence }: Hold): string => `${worker} (fence ${fence})`;

/** Returns every pair of holds of one resource, with the hold that started first on the left. */
function* pairsOf(holds: readonly Hold[]): Generator<readonly [Hold, Hold]> {
  const earlier = new Map<string, Hold[]>();
  for (const hold of holds.toSorted((a, b) => a.startedAt - b.startedAt)) {
    const previous = earlier.get(hold.resource) ?? [];
    for (const other of previous) yield [other, hold];
    previous.push(hold);
    earlier.set(hold.resource, previous);
  }
}

/**
 * Describes every fence that did not rise and every pair of signals that were live together.
 *
 * A signal never becomes live again, so it was live from `startedAt` to `lastLiveAt`. A hold whose
 * signal was never found live is ignored: its process was suspended just before the handler began.
 */
export function findSafetyViolations(holds: readonly Hold[]): string[] {
  const violations: string[] = [];
  for (const [first, second] of pairsOf(holds.filter(({ lastLiveAt }) => lastLiveAt !== null))) {
    const both = `${first.resource}: ${describe(first)} and then ${describe(second)}`;
    if (second.fence <= first.fence) violations.push(`${both}: the fence did not rise`);
    if (first.lastLiveAt! > second.startedAt) violations.push(`${both}: both signals were live`);
  }
  return violations;
}

/**
 * Describes every handler that started before an earlier handler of its resource had returned.
 * Such a start is allowed after a lease has expired, so use this check only where none expires.
 */
export function findEarlyStarts(holds: readonly Hold[]): string[] {
  return [...pairsOf(holds)]
    .filter(([first, second]) => (first.endedAt ?? Infinity) > second.startedAt)
    .map(
      ([first, second]) =>
        `${first.resource}: ${describe(second)} started before ${describe(first)} ended`,
    );
}

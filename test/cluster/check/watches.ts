import type { WatchedChange, WatchLog } from '../workload/watch-workload.js';

const describeChange = ({ partition, index, kind, id }: WatchedChange): string =>
  `${kind} ${id} at ${partition}:${index}`;

const byPartition = (changes: readonly WatchedChange[]): string[] =>
  changes.toSorted((a, b) => a.partition - b.partition).map(describeChange);

/**
 * Checks that a watch delivered exactly the `expected` changes, in the same order within each
 * partition. Returns the violations.
 */
export function checkWatch(log: WatchLog, expected: readonly WatchedChange[]): string[] {
  const faults = log.interruptions.map((reason) => `${log.name} was interrupted: ${reason}`);
  const [seen, wanted] = [byPartition(log.changes), byPartition(expected)];
  for (let at = 0; at < Math.max(seen.length, wanted.length); at += 1) {
    if (seen[at] === wanted[at]) continue;
    const [is, says] = [seen[at] ?? 'nothing', wanted[at] ?? 'nothing'];
    return [...faults, `${log.name} delivered ${is} where the history has ${says}`];
  }
  return faults;
}

import {
  MetadError,
  READER_LIMITS,
  type ClusterLogPosition,
  type ReaderStatus,
} from '@metad/contract';

/** The clock that measures a bound here may run faster than that of the reader. */
export const withClockMargin = (boundMs: number): number => boundMs * 1.1;

/** A report names the partitions that can match the reader's filter, so only those are compared. */
export const reaches = (report: ClusterLogPosition | null, target: ClusterLogPosition): boolean =>
  report?.incarnation === target.incarnation &&
  [...report.indexes].every(([partition, index]) => index >= (target.indexes.get(partition) ?? 0));

/** Keeps the readers that fit into a reply, beginning with those that are furthest behind, and then those with a failure. */
export function limitStatuses(all: readonly ReaderStatus[]): {
  items: ReaderStatus[];
  left: number;
} {
  const nameOf = (one: ReaderStatus): string => `${one.namespace} ${one.reader} ${one.instance}`;
  const failuresOf = (one: ReaderStatus): number => Number(one.failure !== undefined);
  const items = all
    .toSorted(
      (a, b) =>
        b.behindMs - a.behindMs ||
        failuresOf(b) - failuresOf(a) ||
        (nameOf(a) < nameOf(b) ? -1 : 1),
    )
    .slice(0, READER_LIMITS.listedMax);
  return { items, left: all.length - items.length };
}

/** Turns the failure of a call that a later round repeats into null. Other errors are bugs. */
export function nullIfUnavailable(error: unknown): null {
  if (error instanceof MetadError) return null;
  throw error;
}

/** Maximum number of groups that a sweep or a list surveys at the same time. */
const groupsAtOnce = 32;

/** Returns the results in the order in which they arrive. */
export async function mapConcurrently<Group, Result>(
  groups: readonly Group[],
  survey: (group: Group) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const waiting = groups.values();
  const work = async (): Promise<void> => {
    for (const group of waiting) results.push(await survey(group));
  };
  await Promise.all(groups.slice(0, groupsAtOnce).map(work));
  return results;
}

import {
  ALL_NAMESPACES,
  invalidFieldError,
  type ErasedNamespace,
  type LineageReply,
  type RestoreDescription,
  type SkippedEntries,
} from '@metad/contract';
import { formatIsoTime } from '@metad/eventsourcing';
import { hashErasureScope } from '../retention/erasure.js';
import type { RememberedErasures } from '../retention/partition-retention.js';
import type { SystemState } from './system-state.js';

export type ClusterLineage = Pick<
  SystemState,
  'incarnation' | 'former' | 'forks' | 'formerLayouts'
>;

export interface IncarnationOrder {
  /** Returns the time of the restore that began an incarnation, in milliseconds since the epoch. */
  startOf(incarnation: string): number;
  /** Returns true if both belong to one cluster, and `one` began after `other`. */
  isLater(one: string, other: string): boolean;
}

/**
 * Describes the restores that lead from an incarnation to the present one, as far as they concern a
 * namespace. Returns null if the cluster knows no such way.
 *
 * The cluster knows nothing of an incarnation that was abandoned by restoring an earlier backup. The
 * way from there begins with the first restore that followed it in time.
 */
export function describeRestoresSince(
  lineage: ClusterLineage,
  incarnation: string,
  namespace: string,
  order: IncarnationOrder,
): RestoreDescription[] | null {
  const all = [...(lineage.former ?? []), lineage.incarnation];
  const isKnown = all.includes(incarnation);
  const first = isKnown
    ? all.indexOf(incarnation)
    : all.findIndex((one) => order.isLater(one, incarnation)) - 1;
  if (first < 0) return null;
  const restores: RestoreDescription[] = [];
  for (const [at, ended] of all.slice(first, -1).entries()) {
    const restore = describeEnd(lineage, ended, namespace);
    if (restore === null) return null;
    const time = formatIsoTime(order.startOf(all[first + at + 1] as string));
    restores.push({ ...restore, time, ...(at === 0 && !isKnown && { lastIndexes: null }) });
  }
  return restores;
}

/** Answers the field `namespaces` of a request for the lineage, which was sent to the subject of `scope`. */
export function describeErasedNamespaces(
  scope: string,
  namespaces: readonly string[] | undefined,
  remembered: ReadonlyMap<number, RememberedErasures>,
  restoresOf: (namespace: string) => readonly RestoreDescription[] | null,
): Pick<LineageReply, 'erasedNamespaces'> {
  if (namespaces === undefined) return {};
  // A service must not learn of the erasures of other namespaces.
  if (scope !== ALL_NAMESPACES)
    throw invalidFieldError('namespaces', `is allowed only on the subject of ${ALL_NAMESPACES}`);
  const indexesByHash = new Map<string, Record<number, number>>();
  for (const [partition, { items }] of remembered) {
    for (const { hash, index } of items)
      indexesByHash.set(hash, { ...indexesByHash.get(hash), [partition]: index });
  }
  const erasedNamespaces = namespaces.flatMap((namespace): ErasedNamespace[] => {
    const indexes = indexesByHash.get(hashErasureScope({ namespace }));
    const formerIndexes = (restoresOf(namespace) ?? []).map(
      ({ layoutChange }) => layoutChange?.namespaceErasureIndexes ?? [],
    );
    const isErased = indexes !== undefined || formerIndexes.some(({ length }) => length > 0);
    return isErased ? [{ namespace, indexes: indexes ?? {}, formerIndexes }] : [];
  });
  return { erasedNamespaces };
}

/** Answers the field `skipped` of a request for the lineage. `remembered` has the partitions of the asking namespace. */
export function countSkippedErasures(
  skipped: readonly SkippedEntries[] | undefined,
  remembered: ReadonlyMap<number, RememberedErasures>,
): Pick<LineageReply, 'skippedErasures'> {
  if (skipped === undefined) return {};
  let skippedErasures = 0;
  const byPartition = new Map(skipped.map((range) => [range.partition, range]));
  for (const [partition, { items, forgottenThrough }] of remembered) {
    const { after = 0, through = 0 } = byPartition.get(partition) ?? {};
    skippedErasures += items.filter(({ index }) => after < index && index <= through).length;
    if (after < Math.min(forgottenThrough, through)) skippedErasures += 1;
  }
  return { skippedErasures };
}

function describeEnd(
  { forks = [], formerLayouts = [] }: ClusterLineage,
  ended: string,
  namespace: string,
): Omit<RestoreDescription, 'time'> | null {
  const layout = formerLayouts.find(({ incarnation }) => incarnation === ended);
  if (layout !== undefined) {
    const { lastIndexes, startIndexes, erasureIndexes, transcript, namespaceErasures } = layout;
    const namespaceErasureIndexes = namespaceErasures?.[hashErasureScope({ namespace })] ?? [];
    const erasures = { erasureIndexes, namespaceErasureIndexes };
    return {
      lastIndexes,
      startIndexes,
      layoutChange: { ...erasures, ...(transcript && { transcript }) },
    };
  }
  const fork = [...forks, ...formerLayouts.flatMap((one) => one.forks ?? [])].find(
    ({ incarnation }) => incarnation === ended,
  );
  if (fork === undefined) return null;
  const { lastIndexes, markerIndexes = lastIndexes.map((last) => last + 1) } = fork;
  return { lastIndexes: fork.committedIndexes ?? lastIndexes, startIndexes: markerIndexes };
}

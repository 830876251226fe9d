import type { ClusterSnapshot } from './snapshot.js';

/** The JSON last sent to a viewer for each partition (by number) and command (by key). */
export type SentSnapshotState = ReadonlyMap<number | string, string>;

export const serializeSnapshotParts = ({
  partitions,
  commands,
}: ClusterSnapshot): SentSnapshotState =>
  new Map<number | string, string>([
    ...partitions.map((view) => [view.partition, JSON.stringify(view)] as const),
    ...commands.map((fact) => [fact.key, JSON.stringify(fact)] as const),
  ]);

/**
 * Returns the snapshot without the partitions and commands that are equal in `now` and `before`.
 */
export function snapshotDelta(
  snapshot: ClusterSnapshot,
  now: SentSnapshotState,
  before: SentSnapshotState,
): ClusterSnapshot {
  const isNew = (key: number | string): boolean => now.get(key) !== before.get(key);
  return {
    ...snapshot,
    partitions: snapshot.partitions.filter(({ partition }) => isNew(partition)),
    removedPartitions: [...before.keys()]
      .filter((key) => typeof key === 'number')
      .filter((key) => !now.has(key)),
    commands: snapshot.commands.filter(({ key }) => isNew(key)),
  };
}

import type { SystemState } from '@metad/state-machine';

/** An incarnation, with the points at which restores left the logs of its ancestors. */
export interface ForkedIncarnation {
  readonly incarnation: string;
  readonly forks?: SystemState['forks'];
}

/**
 * Returns the incarnations whose logs contain an entry. Their rows with a higher index follow the
 * entry. The rows of any other incarnation count as earlier.
 */
export function incarnationsSharing(
  { incarnation, forks = [] }: ForkedIncarnation,
  { partition, index }: { readonly partition: number; readonly index: number },
): string[] {
  const last = forks.findLastIndex(({ lastIndexes }) => (lastIndexes[partition] ?? 0) < index);
  return [...forks.slice(last + 1).map((fork) => fork.incarnation), incarnation];
}

import type { AppliedEntry } from '@metad/eventsourcing';

/** Selects the changes of one namespace and one kind. Null selects all namespaces or all kinds. */
export interface ChangeSelector {
  readonly namespace: string | null;
  readonly kind: string | null;
}

/** Selects every change that at least one of its selectors selects. */
export type ChangeSelection = readonly ChangeSelector[];

/**
 * Maximum number of namespace and kind pairs by which a reader can filter changes. A reader that
 * needs more pairs gets a coarser filter, which passes additional changes.
 */
export const selectorsMax = 64;

const includes = (selection: ChangeSelection, { namespace, kind }: ChangeSelector): boolean =>
  selection.some(
    (one) =>
      (one.namespace === null || one.namespace === namespace) &&
      (one.kind === null || one.kind === kind),
  );

/**
 * Returns true if entries that were filtered by `wider` have everything that a reader of `narrower`
 * needs. Null stands for complete, unfiltered entries.
 */
export function coversSelection(
  wider: ChangeSelection | null,
  narrower: ChangeSelection | null,
): boolean {
  if (wider === null || wider === narrower) return true;
  return narrower !== null && narrower.every((selector) => includes(wider, selector));
}

/** Returns a selection of at most `selectorsMax` selectors that covers all the given selectors. */
export function mergeSelectors(selectors: Iterable<ChangeSelector>): ChangeSelection {
  const distinct = new Map<string, ChangeSelector>();
  for (const { namespace, kind } of selectors) {
    distinct.set(`${namespace ?? '*'} ${kind ?? '*'}`, { namespace, kind });
  }
  const merged = [...distinct.values()];
  if (merged.length <= selectorsMax) return merged;
  const namespaces = new Set(merged.map(({ namespace }) => namespace));
  if (namespaces.size > selectorsMax) return [{ namespace: null, kind: null }];
  return Array.from(namespaces, (namespace) => ({ namespace, kind: null }));
}

/**
 * Returns a copy of the entry with only the selected changes, or null if it has none. Erasures are
 * rare, so every selection includes all of them.
 */
export function selectChanges(
  entry: AppliedEntry,
  selection: ChangeSelection,
): AppliedEntry | null {
  if (entry.erased !== undefined) return entry;
  const changes = entry.changes.filter((change) => includes(selection, change));
  return changes.length === 0 ? null : { ...entry, changes, prolonged: [] };
}

/** Returns a copy of the entry that only tells a reader how far the log has been read. */
export const withoutChanges = (entry: AppliedEntry): AppliedEntry => ({
  ...entry,
  changes: [],
  prolonged: [],
});

interface Named {
  readonly kind?: unknown;
}

interface DependentKind extends Named {
  readonly parent?: Named | undefined;
  readonly ancestors?: readonly Named[];
  readonly references?: readonly Named[];
}

/** Names the kinds whose records a write of this kind may read. */
export const dependenciesOf = ({
  parent,
  ancestors = [],
  references = [],
}: DependentKind): unknown[] =>
  [...(parent ? [parent] : []), ...ancestors, ...references].map(({ kind }) => kind);

/** Sorts kinds so that parents precede their children, and targets their referrers. */
export const sortKindsParentsFirst = <K extends DependentKind>(kinds: readonly K[]): readonly K[] =>
  sortKinds(kinds, dependenciesOf);

/** Sorts kinds so that each follows those that `predecessorsOf` names. */
export function sortKinds<K extends Named>(
  kinds: readonly K[],
  predecessorsOf: (kind: K) => readonly unknown[],
): readonly K[] {
  const seen = new Set<K>();
  const sorted: K[] = [];
  const add = (one: K | undefined): void => {
    if (one === undefined || seen.has(one)) return;
    // Marking the kind first ends the recursion in a cycle, which the server rejects later.
    seen.add(one);
    for (const name of predecessorsOf(one))
      add(kinds.find(({ kind }) => kind !== undefined && kind === name));
    sorted.push(one);
  };
  kinds.forEach(add);
  return sorted;
}

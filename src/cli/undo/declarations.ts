import type { KindDeclaration } from '@metad/kinds';

type Find = (kind: string) => Promise<KindDeclaration | null>;

/**
 * Fetches the declarations of the given kinds and their ancestors, skipping kinds that no longer
 * exist.
 */
export async function fetchKindDeclarationsWithAncestors(
  kinds: Iterable<string>,
  find: Find,
): Promise<ReadonlyMap<string, KindDeclaration>> {
  const found = new Map<string, KindDeclaration>();
  for (const name of new Set(kinds)) {
    for (let next: string | undefined = name; next !== undefined && !found.has(next);) {
      const kind: KindDeclaration | null = await find(next);
      if (kind === null) break;
      found.set(next, kind);
      next = kind.parent?.kind;
    }
  }
  return found;
}

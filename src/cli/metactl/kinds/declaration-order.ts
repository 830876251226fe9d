// A child's `consumes` names a remainder of its parent, so the two declarations depend on each other.
import { isObject } from '@metad/foundation';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import type { KindSource } from './kind-source.js';
import { sortKindsParentsFirst } from './parents-first.js';

/** Returns the values of a field option by field name. The declaration may be invalid. */
function fieldOptions(declaration: unknown, option: string): Map<unknown, unknown> {
  const fields = isObject(declaration) ? declaration['fields'] : undefined;
  return new Map(
    Object.entries(isObject(fields) ? fields : {}).flatMap(([name, field]) =>
      isObject(field) && option in field ? [[name, field[option]] as const] : [],
    ),
  );
}

/**
 * Sorts declarations into the order in which they can be applied. Parents come first, unless a
 * parent removes a remainder that its child consumes so far.
 */
export async function sortDeclarations(
  sources: readonly KindSource[],
  kinds: Pick<KindDeclarationResolver, 'findIfPermitted'>,
): Promise<readonly KindSource[]> {
  const sorted: KindSource[] = [];
  for (const source of sortKindsParentsFirst(sources)) {
    const parent = sorted.find((each) => isParentOf(each, source));
    const stored = parent && (await kinds.findIfPermitted(String(source.kind)));
    const kept = fieldOptions(parent?.written, 'remainderOf');
    const consumesRemoved = (declaration: unknown): boolean =>
      [...fieldOptions(declaration, 'consumes').values()].some((name) => !kept.has(name));
    const isFirst = parent && consumesRemoved(stored) && !consumesRemoved(source.written);
    sorted.splice(isFirst ? sorted.indexOf(parent) : sorted.length, 0, source);
  }
  return sorted;
}

const isParentOf = ({ kind }: KindSource, child: KindSource): boolean =>
  kind !== undefined && kind === child.parent?.kind;

/**
 * Returns the declarations among `earlier` that a dry run of `source` must assume to be applied: its
 * children, and its ancestors if it consumes capacity.
 */
export function findPrerequisites(
  source: KindSource,
  earlier: readonly KindSource[],
): KindSource[] {
  const needed = new Set(earlier.filter((each) => isParentOf(source, each)));
  if (fieldOptions(source.written, 'consumes').size > 0) {
    for (const each of earlier) if (isParentOf(each, source)) needed.add(each);
  }
  // Each prerequisite needs the relatives that precede it in turn.
  for (const each of earlier.toReversed()) {
    if ([...needed].some((one) => isParentOf(each, one) || isParentOf(one, each))) needed.add(each);
  }
  return earlier.filter((each) => needed.has(each));
}

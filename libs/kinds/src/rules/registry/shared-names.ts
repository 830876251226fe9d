/**
 * No two kinds may have the same name for a command, an event or a query. Earlier releases let a kind
 * take a name of another kind's pending change, so stored kinds can still share one, and must load.
 * Such kinds work, except that a shared query belongs to the older kind. They cannot share a command
 * or an event, because those releases had only standard ones, whose names contain the kind's own name.
 */
import type { KindDeclaration } from '../../declaration.js';
import { declaredEventNames } from '../../declared-commands.js';
import { queryNames } from '../../names.js';

type NamedKind = Pick<
  KindDeclaration,
  'kind' | 'commands' | 'events' | 'declaredCommands' | 'retiredCommands'
> & {
  readonly plural?: string | undefined;
};

/** Maps each name that is not available to the words that say why, such as `kind a already uses`. */
export type TakenNames = ReadonlyMap<string, string>;

export interface SharedName {
  readonly name: string;
  /** The older and the younger kind. */
  readonly kinds: readonly [string, string];
}

/** Returns a kind's own name, and those of its queries, commands and events. */
export const namesOfKind = (kind: NamedKind): string[] => [
  kind.kind,
  ...Object.values(queryNames(kind)),
  ...Object.keys(kind.commands),
  ...Object.keys(kind.retiredCommands ?? {}),
  ...Object.keys(kind.events),
  ...declaredEventNames(kind),
];

/** Returns the names of current declarations, and of pending ones, which may still take effect. */
export function namesTakenBy(
  current: readonly KindDeclaration[],
  pending: readonly KindDeclaration[] = [],
): Map<string, string> {
  const entries = (kind: KindDeclaration, user: string): [string, string][] =>
    namesOfKind(kind).map((name) => [name, user]);
  return new Map([
    ...pending.flatMap((one) => entries(one, `a pending change to kind ${one.kind} needs too`)),
    ...current.flatMap((one) => entries(one, `kind ${one.kind} already uses`)),
  ]);
}

/** Returns a reason for each other kind that has a name which `kind` needs. */
export function describeTakenNames(kind: NamedKind, taken: TakenNames): string[] {
  const reasons = new Map<string, string>();
  for (const name of namesOfKind(kind)) {
    const user = taken.get(name);
    if (user !== undefined && !reasons.has(user))
      reasons.set(user, `needs the name ${name}, which ${user}`);
  }
  return [...reasons.values()];
}

/** Returns the names that two kinds share. `declarations` has the oldest kind first. */
export function findSharedNames(declarations: readonly KindDeclaration[]): SharedName[] {
  const owners = new Map<string, string>();
  const shared: SharedName[] = [];
  for (const declaration of declarations) {
    const { kind } = declaration;
    for (const name of namesOfKind(declaration)) {
      const owner = owners.get(name) ?? kind;
      owners.set(name, owner);
      if (owner !== kind) shared.push({ name, kinds: [owner, kind] });
    }
  }
  return shared;
}

export const describeSharedName = ({ name, kinds: [older, younger] }: SharedName): string =>
  `the kinds ${older} and ${younger} both have the name ${name}; if that is the list query of both, it ` +
  `returns only the records of ${older}, so give one of the kinds another plural`;

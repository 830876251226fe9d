import type { CheckDeclaration, KindDeclaration, ReferenceDeclaration } from './declaration.js';

/** A condition on the parent or on a reference. Both are called its target. */
export interface DeclaredCondition {
  readonly name: string;
  readonly check: CheckDeclaration;
  /** The path in the declaration, such as `parent.whenChanged.open`. */
  readonly path: string;
  /** Leads to the target. */
  readonly reference: ReferenceDeclaration;
  /** The name of the target in the expression. */
  readonly variable: 'target' | 'parent';
  readonly option: 'whenSet' | 'whenChanged';
}

/** Lists a kind's conditions in the order of their evaluation. */
export function declaredConditionsOf({
  parent,
  references = [],
}: Pick<KindDeclaration, 'parent' | 'references'>): DeclaredCondition[] {
  const listAt = (
    path: string,
    place: Pick<DeclaredCondition, 'variable' | 'option'>,
    reference?: ReferenceDeclaration & Pick<NonNullable<typeof parent>, 'whenChanged'>,
  ): DeclaredCondition[] =>
    reference === undefined
      ? []
      : Object.entries(reference[place.option] ?? {}).map(([name, check]) => {
          return { name, check, path: `${path}.${place.option}.${name}`, reference, ...place };
        });
  return [
    ...listAt('parent', { variable: 'parent', option: 'whenSet' }, parent),
    ...listAt('parent', { variable: 'parent', option: 'whenChanged' }, parent),
    ...references.flatMap((reference, at) =>
      listAt(`references.${at}`, { variable: 'target', option: 'whenSet' }, reference),
    ),
  ];
}

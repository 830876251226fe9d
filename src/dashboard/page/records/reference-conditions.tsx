import { declaredConditionsOf, type KindDeclaration } from '@metad/kinds';

const PARENT_SUBJECTS = {
  whenSet: 'A new record, or a change of the fields in the rule,',
  whenChanged: 'A new record, or any change of one,',
} as const;

/** Lists the conditions on the kind's parent and references that a write must meet. */
export function ReferenceConditions({ kind }: { readonly kind: KindDeclaration }) {
  return (
    <>
      {declaredConditionsOf(kind).map(({ name, check, path, reference, variable, option }) => (
        <p class="muted small" key={path}>
          {variable === 'parent'
            ? PARENT_SUBJECTS[option]
            : `Setting ${reference.by.join(' and ')}`}{' '}
          requires <code>{check.rule}</code> ({name}).
        </p>
      ))}
    </>
  );
}

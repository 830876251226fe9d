import type { KindDeclaration } from '@metad/kinds';

/** Lists the conditions that a write must meet when it sets a reference of the kind. */
export function ReferenceConditions({ kind }: { readonly kind: KindDeclaration }) {
  return (
    <>
      {(kind.references ?? []).flatMap(({ by, whenSet = {} }, at) =>
        Object.entries(whenSet).map(([name, { rule }]) => (
          <p class="muted small" key={`${at} ${name}`}>
            Setting {by.join(' and ')} requires <code>{rule}</code> ({name}).
          </p>
        )),
      )}
    </>
  );
}

// A rule that moves from one field of a pair to the other is not loosened. To see this, the rules of
// both declarations are compared under one name for the two fields.
import type { Checks, KindDeclaration } from '../../../declaration.js';
import { computedFieldsOf, type ComputedField } from '../../computed-fields/computed-field.js';

type Rename = (text: string) => string;

const copiesPartner = ({ declaration, partner }: ComputedField): boolean =>
  declaration.from?.trim() === `self.${partner?.name}`;

/**
 * Returns the pairs whose two fields copy each other, if the change keeps that or removes one
 * field.
 */
function copiesOf(was: KindDeclaration, is: KindDeclaration): [string, string][] {
  return computedFieldsOf(was).pairs.flatMap(({ older, newer }) => {
    const fields = [older, newer];
    const isKept =
      fields.some(({ name }) => !(name in is.fields)) ||
      fields.every(({ name, declaration }) => is.fields[name]?.from === declaration.from);
    return isKept && fields.every(copiesPartner) ? [[older.name, newer.name]] : [];
  });
}

/**
 * Returns a function that maps both fields of a pair to the same path, if they copy each other or
 * the change removes one of them. The fields of other pairs stay distinct: a unique `sizeMb` does
 * not make `sizeGb` unique.
 */
export function commonPaths(was: KindDeclaration, is: KindDeclaration): Rename {
  const ended = computedFieldsOf(was).pairs.flatMap(({ older, newer }): [string, string][] =>
    older.name in is.fields && newer.name in is.fields ? [] : [[older.name, newer.name]],
  );
  const names = new Map([...ended, ...copiesOf(was, is)]);
  return (path) => path.replace(/^[^.]+/, (name) => names.get(name) ?? name);
}

/**
 * Like `commonPaths`, for the rule of a check. It renames only fields that copy each other, because
 * any other conversion would change the meaning of the expression.
 */
export function commonRules(was: KindDeclaration, is: KindDeclaration): Rename {
  const names = new Map(copiesOf(was, is));
  return (rule) => renameFieldsInExpression(rule, names);
}

/** Renames the top-level fields that an expression reads from `self` or `oldSelf`. */
export function renameFieldsInExpression(
  source: string,
  names: ReadonlyMap<string, string>,
): string {
  // The first alternative skips string literals.
  const tokens = /(['"])(?:\\.|(?!\1)[^\\])*\1|(?<![\w.])(self|oldSelf)\.(\w+)/g;
  return source.replace(tokens, (token, _quote, self: string, name: string) =>
    names.has(name) ? `${self}.${names.get(name)}` : token,
  );
}

/** Applies `commonRules` to each check of one of the two declarations. */
export function withCommonRules(
  was: KindDeclaration,
  is: KindDeclaration,
  checks: Checks = {},
): { readonly checks: Checks } {
  const common = commonRules(was, is);
  const renamed = Object.entries(checks).map(
    ([name, check]) => [name, { ...check, rule: common(check.rule) }] as const,
  );
  return { checks: Object.fromEntries(renamed) };
}

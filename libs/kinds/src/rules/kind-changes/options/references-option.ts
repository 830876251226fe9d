import { LEVEL_OF } from '@metad/contract';
import type { KindDeclaration, ReferenceDeclaration } from '../../../declaration.js';
import { hasReferenceConditions, whyGathered } from '../../references/conditions.js';
import {
  changesReferences,
  referenceName,
  referencesOnlyIn,
} from '../../references/reference-names.js';
import { hasDefaultAtPath } from '../../unique-in-namespace.js';
import { never, type DeclarationOption } from './declaration-option.js';
import { commonPaths, commonRules } from './moved-rules.js';

export const REFERENCES_OPTION: DeclarationOption<KindDeclaration> = {
  level: LEVEL_OF.references,
  // No record must meet a new condition, but every record must be in a gathered namespace.
  isStricter: (was, is) =>
    changesReferences(was, is) || (hasReferenceConditions(is) && whyGathered(was) === null),
  rewrites: never,
  // A record may show a default without storing it, and would then not be counted.
  permanent: (was, is) =>
    referencesOnlyIn(is, was)
      .flatMap(({ by }) => by)
      .filter((path) => hasDefaultAtPath(was, path))
      .map((path) => ({
        field: 'references',
        reason: `can use ${path} only after an earlier change has removed its default`,
      })),
  loosens: (was, is) => {
    const common = commonPaths(was, is);
    const nameOf = ({ kind, by }: ReferenceDeclaration): string =>
      referenceName({ kind, by: by.map(common) });
    const commonRule = commonRules(was, is);
    return (was.references ?? []).flatMap((reference, at) => {
      const { kind, by, whenSet = {} } = reference;
      const kept = (is.references ?? []).filter((one) => nameOf(one) === nameOf(reference));
      const subject = by.length === 1 ? by.join() : `the fields ${by.join(', ')}`;
      if (kept.length === 0)
        return [{ field: '', effect: `${subject} need not name an existing ${kind}` }];
      const rules = kept
        .flatMap((one) => Object.values(one.whenSet ?? {}))
        .map(({ rule }) => commonRule(rule));
      return Object.entries(whenSet)
        .filter(([, { rule }]) => !rules.includes(commonRule(rule)))
        .map(([name]) => ({
          field: `${at}.whenSet.${name}`,
          effect: `${subject} may be set although the former rule does not hold`,
        }));
    });
  },
};

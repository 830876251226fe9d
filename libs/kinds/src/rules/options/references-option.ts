import { LEVEL_OF } from '@metad/contract';
import type { KindDeclaration, ReferenceDeclaration } from '../../declaration.js';
import {
  changesReferences,
  referenceName,
  referencesOnlyIn,
} from '../references/reference-names.js';
import { hasDefaultAtPath } from '../unique-in-namespace.js';
import { never, type DeclarationOption } from './declaration-option.js';
import { commonPaths } from './moved-rules.js';

export const REFERENCES_OPTION: DeclarationOption<KindDeclaration> = {
  level: LEVEL_OF.references,
  isStricter: changesReferences,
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
    const kept = (is.references ?? []).map(nameOf);
    return (was.references ?? [])
      .filter((reference) => !kept.includes(nameOf(reference)))
      .map(({ kind, by }) => ({
        field: '',
        effect: `${by.length === 1 ? by.join() : `the fields ${by.join(', ')}`} need not name an existing ${kind}`,
      }));
  },
};

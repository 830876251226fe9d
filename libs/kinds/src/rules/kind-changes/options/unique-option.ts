import { isJsonEqual } from '@metad/eventsourcing';
import type { KindDeclaration } from '../../../declaration.js';
import {
  describeWhere,
  siblingConstraintsOf,
  type SiblingConstraint,
} from '../../standard-commands/unique-values.js';
import { never, none, type DeclarationOption, type LoosenedRule } from './declaration-option.js';
import { commonPaths } from './moved-rules.js';

const namespaceConstraintsOf = ({ uniqueInNamespace = [] }: KindDeclaration): SiblingConstraint[] =>
  uniqueInNamespace.map((fields) => ({ fields }));

export const UNIQUE_OPTION: DeclarationOption<KindDeclaration> = {
  level: 1,
  isStricter: (was, is) =>
    siblingConstraintsOf(is).some(
      (one) => !siblingConstraintsOf(was).some((known) => isJsonEqual(known, one)),
    ),
  rewrites: never,
  permanent: none,
  loosens: (was, is) =>
    lostConstraints(was, is, siblingConstraintsOf(was), [
      ...siblingConstraintsOf(is),
      ...namespaceConstraintsOf(is),
    ]),
};

export const loosenedNamespaceConstraints: typeof UNIQUE_OPTION.loosens = (was, is) =>
  lostConstraints(was, is, namespaceConstraintsOf(was), namespaceConstraintsOf(is));

/** A constraint still holds if one in `kept` has only some of its fields, and binds at least the same records. */
function lostConstraints(
  was: KindDeclaration,
  is: KindDeclaration,
  former: readonly SiblingConstraint[],
  kept: readonly SiblingConstraint[],
): LoosenedRule[] {
  const common = commonPaths(was, is);
  const implies = (
    other: SiblingConstraint,
    { fields, where = {}, alone }: SiblingConstraint,
  ): boolean =>
    other.fields.every((name) => fields.map(common).includes(common(name))) &&
    (other.where === undefined || other.alone === true || alone !== true) &&
    Object.entries(other.where ?? {}).every(([path, allowed]) =>
      Object.entries(where).some(
        ([name, wanted]) =>
          common(name) === common(path) &&
          [wanted].flat().every((value) => [allowed].flat().includes(value)),
      ),
    );
  return former
    .filter((one) => !kept.some((other) => implies(other, one)))
    .map(({ fields, where, alone }) => {
      const records = where === undefined ? 'records' : `records ${describeWhere(where)}`;
      const effect = `${records} may have the same ${fields.join(' and ')}`;
      return { field: '', effect: alone ? `${effect} as other records` : effect };
    });
}

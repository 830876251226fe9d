import type { KindDeclaration } from '../../../declaration.js';
import { declaredConditionsOf } from '../../../declared-conditions.js';
import { mustKeep, never, type DeclarationOption } from './declaration-option.js';
import { commonRules } from './moved-rules.js';

const placeOf = ({ parent }: KindDeclaration) => parent && { kind: parent.kind, by: parent.by };

const parentConditionsOf = (kind: KindDeclaration) =>
  declaredConditionsOf(kind).filter(({ variable }) => variable === 'parent');

export const PARENT_OPTION: DeclarationOption<KindDeclaration> = {
  level: 1,
  // No existing record must meet a new condition.
  isStricter: (was, is) => is.parent?.required === true && was.parent?.required !== true,
  rewrites: never,
  permanent: (was, is) => mustKeep('parent', placeOf(was), placeOf(is)),
  loosens: (was, is) => {
    const common = commonRules(was, is);
    const lost = parentConditionsOf(was).filter(
      ({ check, option }) =>
        !parentConditionsOf(is).some(
          (kept) =>
            common(kept.check.rule) === common(check.rule) &&
            (kept.option === option || kept.option === 'whenChanged'),
        ),
    );
    return [
      ...(was.parent?.required === true && is.parent?.required !== true
        ? [{ field: '', effect: 'a record may be created without its parent' }]
        : []),
      ...lost.map(({ name, option }) => ({
        field: `${option}.${name}`,
        effect: 'a record may be written although the former rule does not hold',
      })),
    ];
  },
};

import { LEVEL_OF } from '@metad/contract';
import type { Checks } from '../../../declaration.js';
import { never, none, type DeclarationOption } from './declaration-option.js';

interface Checked {
  readonly checks?: Checks;
}

/** Returns the checks of `one` whose rules `other` lacks. */
const checksOnlyIn = (one: Checked, other: Checked) =>
  Object.entries(one.checks ?? {}).filter(
    ([, { rule }]) => !Object.values(other.checks ?? {}).some((kept) => kept.rule === rule),
  );

/** Returns the checks that keep their rule, but stop binding the changes of secrets. */
const unboundChecks = (was: Checked, is: Checked) =>
  Object.entries(was.checks ?? {}).filter(([, { rule, bindsSecrets }]) => {
    const kept = Object.values(is.checks ?? {}).filter((check) => check.rule === rule);
    return (
      bindsSecrets !== false &&
      kept.length > 0 &&
      kept.every((check) => check.bindsSecrets === false)
    );
  });

/** The option `checks`, which both a kind and a field may have. */
export const CHECKS_OPTION: DeclarationOption<Checked> = {
  level: LEVEL_OF.checks,
  // A second check with the same rule adds work, for which a record may have no budget.
  isStricter: (was, is) =>
    Object.entries(is.checks ?? {}).some(([name, { rule }]) => was.checks?.[name]?.rule !== rule),
  rewrites: never,
  permanent: none,
  loosens: (was, is) => [
    ...checksOnlyIn(was, is).map(([field]) => ({ field, effect: 'the former rule need not hold' })),
    ...unboundChecks(was, is).map(([name]) => ({
      field: `${name}.bindsSecrets`,
      effect: 'secret fields may change although the rule does not hold',
    })),
  ],
};

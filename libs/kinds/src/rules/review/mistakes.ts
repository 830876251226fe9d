// Finds the expressions that are valid, but cannot mean what they say. A declaration is refused for those
// that it adds or changes. No decider depends on the results, so they can change between releases.
import type { FieldError } from '@metad/contract';
import type { KindDeclaration } from '../../declaration.js';
import { WorkBudget } from '../expressions/work-budget.js';
import { conditionsOn, ownExpressionsOf, type DeclaredExpression } from './declared-expressions.js';
import { findEnumUses, valuesOf } from './enum-uses.js';
import { findCertainFailure } from './failing-literals.js';
import { isUnreachable, neverHolds, neverRejects, StepBudget } from './rule-explorer.js';

/** One instance limits the work for a whole declaration, which the leader of partition 0 must examine. */
export class MistakeFinder {
  private readonly steps = new StepBudget();
  private readonly work = new WorkBudget();

  /** Each result continues a sentence that begins with the expression's title or path. */
  findIn(expression: DeclaredExpression): string[] {
    // An unknown value would also make a requirement constant.
    const unknown = describeUnknownValues(expression);
    if (unknown.length > 0) return unknown;
    const cause = findCertainFailure(expression.root, this.work.renewed());
    if (cause !== null) return [`has a part that always fails: ${cause}`];
    const { input, result } = expression;
    if (input === undefined) return [];
    return result ? describeLostQuotes(expression) : this.describeConstantResult(expression);
  }

  private describeConstantResult(requirement: DeclaredExpression): string[] {
    if (isUnreachable(requirement, this.steps)) return [];
    const condition = requirement.assumptions?.length ? ' if the earlier requirements hold' : '';
    if (neverHolds(requirement, this.steps))
      return [
        `is never true${condition}, so the command is always rejected; correct the rule, or retire the command`,
      ];
    return neverRejects(requirement, this.steps)
      ? [`is always true${condition}, so it has no effect; correct or remove it`]
      : [];
  }
}

/** `former` is the same expression before a change. The values that were unknown then are omitted. */
export function describeUnknownValues(
  expression: DeclaredExpression,
  former?: DeclaredExpression,
): string[] {
  const known = former ? findEnumUses(former).unknownValues : [];
  const descriptions = findEnumUses(expression)
    .unknownValues.filter(
      ({ place, value }) =>
        !known.some((one) => one.value === value && one.place.path === place.path),
    )
    .map(
      ({ place, value }) =>
        `names ${JSON.stringify(value)}, which is not a value of the field ${place.name} of ${place.kind}; ` +
        `its values are ${valuesOf(place).join(', ')}`,
    );
  return [...new Set(descriptions)];
}

/** YAML drops the quotes of `note: 'null'`. In a field that can hold a text, the rest has another meaning. */
function describeLostQuotes({ source, result }: DeclaredExpression): string[] {
  const type = result?.field.type;
  const isLost =
    type === 'json'
      ? /^(null|true|false|-?[\d.]+)$/.test(source)
      : (type === 'text' || type === 'id') && source === 'null';
  return isLost
    ? [`is ${source} and not a text; write ${source} without quotes, or "'${source}'"`]
    : [];
}

/** Returns the expression of `before` that has the same place and text. */
export const findUnchanged = (
  before: readonly DeclaredExpression[],
  { title, source }: DeclaredExpression,
): DeclaredExpression | undefined =>
  before.find((one) => one.title === title && one.source === source);

/**
 * Returns the mistakes that a valid declaration adds. `was` is null for a new kind. An unchanged
 * expression gains a mistake only if an enum loses a value that it names.
 */
export function newMistakeErrors(
  was: KindDeclaration | null,
  is: KindDeclaration,
  targets: readonly KindDeclaration[] = [],
): FieldError[] {
  const expressionsOf = (kind: KindDeclaration): DeclaredExpression[] => [
    ...ownExpressionsOf(kind),
    ...[kind, ...targets.filter((one) => one.kind !== kind.kind)].flatMap((target) => [
      ...conditionsOn(kind, target),
    ]),
  ];
  const [before, finder] = [was ? expressionsOf(was) : [], new MistakeFinder()];
  return expressionsOf(is).flatMap((expression) => {
    const former = findUnchanged(before, expression);
    const reasons = former ? describeUnknownValues(expression, former) : finder.findIn(expression);
    return reasons.map((reason) => ({ field: expression.path, reason }));
  });
}

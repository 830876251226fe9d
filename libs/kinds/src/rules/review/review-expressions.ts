// Reviews expressions for metactl, which sees all declarations of an input. No decider may use the
// results, so they can change between releases.
import type { FieldDeclaration, KindDeclaration } from '../../declaration.js';
import type { LoosenedRule } from '../kind-changes/options/declaration-option.js';
import { someFieldPair } from '../kind-changes/options/field-pairs.js';
import { commonRules } from '../kind-changes/options/moved-rules.js';
import {
  conditionsOn,
  ownExpressionsOf,
  type DeclaredExpression,
  type FieldPlace,
} from './declared-expressions.js';
import { findEnumUses } from './enum-uses.js';
import { describeUnknownValues, findUnchanged, MistakeFinder } from './mistakes.js';
import { reviewCommands } from './review-commands.js';
import { findUnguardedReads, neverRejects } from './rule-explorer.js';

/** A kind before and after a change. Both are the same declaration if the kind stays as it is. */
export interface KindVersions {
  readonly was: KindDeclaration;
  readonly is: KindDeclaration;
}

export interface ExpressionReview {
  /** They include the mistakes of stored expressions, which no change of something else is refused for. */
  readonly warnings: readonly string[];
  /** The values that unchanged expressions name, and that the change removes from their enums. */
  readonly lostValues: readonly string[];
  /** The rules that can no longer reject, each with the kind that has removed the value. */
  readonly loosens: readonly (LoosenedRule & { readonly kind: string })[];
}

/** Reviews the checks, computed fields and declared commands of a kind. */
export function reviewOwnExpressions(kind: KindVersions): ExpressionReview {
  const { was, is } = kind;
  const found = review(kind, [...ownExpressionsOf(was)], [...ownExpressionsOf(is)]);
  return { ...found, warnings: [...found.warnings, ...reviewCommands(is)] };
}

/** Reviews the conditions of a kind that read one other kind. */
export const reviewConditions = (kind: KindVersions, target: KindVersions): ExpressionReview =>
  review(kind, [...conditionsOn(kind.was, target.was)], [...conditionsOn(kind.is, target.is)]);

/** Returns true if a change of a kind can add to the review of the conditions that other kinds have. */
export const affectsConditions = ({ was: before, is: after }: KindVersions): boolean =>
  someFieldPair(
    before,
    after,
    ({ was, is }) =>
      was !== undefined &&
      is !== undefined &&
      (losesValues(was, is) || (is.optional === true && was.optional !== true)),
  );

const losesValues = (was: FieldDeclaration, is: FieldDeclaration): boolean =>
  is.type === 'enum' && (was.type !== 'enum' || was.values.some((one) => !is.values.includes(one)));

function review(
  { was, is }: KindVersions,
  before: readonly DeclaredExpression[],
  after: readonly DeclaredExpression[],
): ExpressionReview {
  const common = commonRules(was, is);
  // A rule whose text has changed counts as loosened anyway.
  const loosens = after.flatMap((rule) => {
    const former = before.find(
      ({ self, input, source }) =>
        self.path === rule.self.path &&
        input?.path === rule.input?.path &&
        common(source) === common(rule.source),
    );
    const place = former && !rule.result ? findNarrowedEnum(former, rule) : undefined;
    // A value that an input has lost is rejected with the request, so nothing new is permitted.
    if (place?.path.startsWith('commands.')) return [];
    if (!former || !place || !neverRejects(rule) || neverRejects(former)) return [];
    const effect = `${rule.title} can no longer reject a write`;
    return [{ kind: place.kind, field: `${place.path}.values`, effect }];
  });
  const finder = new MistakeFinder();
  const describeAll = (describe: (one: DeclaredExpression) => string[]): string[] => [
    ...new Set(after.flatMap((one) => describe(one).map((text) => `${one.title} ${text}`))),
  ];
  const lostValues = describeAll((one) => {
    const former = findUnchanged(before, one);
    return former ? describeUnknownValues(one, former) : [];
  });
  const warnings = describeAll((one) => [...finder.findIn(one), ...describeUnguardedReads(one)]);
  return { warnings: warnings.filter((one) => !lostValues.includes(one)), lostValues, loosens };
}

/** Returns an enum that the rule reads and that has lost a value. A text has lost those that the rule names. */
function findNarrowedEnum(
  former: DeclaredExpression,
  rule: DeclaredExpression,
): FieldPlace | undefined {
  const [was, is] = [findEnumUses(former), findEnumUses(rule)];
  const lost = is.unknownValues.find(
    ({ value }) => !was.unknownValues.some((one) => one.value === value),
  );
  return (
    lost?.place ??
    is.enums.find(({ kind, path, field }) =>
      was.enums.some(
        (one) => one.kind === kind && one.path === path && losesValues(one.field, field),
      ),
    )
  );
}

function describeUnguardedReads(expression: DeclaredExpression): string[] {
  const { target, parent, input } = expression;
  if ((target ?? parent ?? input) === undefined) return [];
  return findUnguardedReads(expression)
    .filter((path) => input !== undefined || /^(target|parent)\./.test(path))
    .map(
      (path) =>
        `reads ${path}, which may be absent, and then rejects the write because it cannot be evaluated; ` +
        'test the field with has() first',
    );
}

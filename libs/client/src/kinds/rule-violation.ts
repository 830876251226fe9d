import { MetadError } from '@metad/contract';

interface CapacityDetails {
  /** The name of the remainder. */
  readonly field: string;
  readonly requested: number;
  readonly available: number;
  /** The record that has the remainder. */
  readonly target: { readonly kind: string; readonly id: string };
}

/** The error of a command that violates a rule. In a batch, `at` is the index of the step. */
export type RuleViolation<Rule extends string = string> = MetadError & {
  readonly code: 'RULE_VIOLATED';
  readonly details: { readonly rule: Rule; readonly at?: number } & (Rule extends 'capacity'
    ? CapacityDetails
    : unknown);
};

/** Returns true if the error is RULE_VIOLATED and, if `rule` is given, names that rule. */
export const isRuleViolation = <Rule extends string = string>(
  error: unknown,
  rule?: Rule,
): error is RuleViolation<Rule> =>
  error instanceof MetadError &&
  error.code === 'RULE_VIOLATED' &&
  (rule === undefined || error.details['rule'] === rule);

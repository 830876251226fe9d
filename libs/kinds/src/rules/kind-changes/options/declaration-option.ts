import type { FieldError } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';

/**
 * What metad must know about one option of a declaration, apart from how to parse and enforce it.
 * `Declared` is the parsed kind or field that has the option. Every property is required, so that a
 * new option does not compile until its author has decided each of them.
 */
export interface DeclarationOption<Declared> {
  /** The first feature level whose binaries can parse the option, even if its value is false. */
  readonly level: number;
  /**
   * Returns true if the existing records must be checked before the change takes effect, because a
   * record could become invalid or show other values.
   */
  readonly isStricter: (was: Declared, is: Declared) => boolean;
  /** Returns true if records must be rewritten once the change is in effect. Implies `isStricter`. */
  readonly rewrites: (was: Declared, is: Declared) => boolean;
  /** Returns an error for each change that is never allowed. Its path is relative to `Declared`. */
  readonly permanent: (was: Declared, is: Declared) => readonly FieldError[];
  /** Lists the rules that the change removes or weakens. */
  readonly loosens: (was: Declared, is: Declared) => readonly LoosenedRule[];
}

export interface LoosenedRule {
  /** The path of the rule. In a row of a table, it is relative to the option, and usually empty. */
  readonly field: string;
  /** A sentence that says what the change permits. */
  readonly effect: string;
}

/** Builds `loosens` for an option that states one rule. */
export const loosensIf =
  <Declared>(
    test: (was: Declared, is: Declared) => boolean,
    effect: string,
  ): DeclarationOption<Declared>['loosens'] =>
  (was, is) =>
    test(was, is) ? [{ field: '', effect }] : [];

export const rulesUnder = (path: string, rules: readonly LoosenedRule[]): LoosenedRule[] =>
  rules.map(({ field, effect }) => ({ field: field === '' ? path : `${path}.${field}`, effect }));

/** A part of a submitted declaration, and the feature level that it needs. */
export type LevelRequirement = readonly [path: string, level: number];

export const never = (): boolean => false;
export const none = (): readonly never[] => [];

/** The properties of an option whose changes do not concern existing records. */
export const CHANGES_FREELY = { isStricter: never, rewrites: never, permanent: none } as const;

/** Returns an error if a permanent value has changed. */
export function mustKeep(
  field: string,
  was: unknown,
  is: unknown,
  advice = 'create a kind with another name',
): FieldError[] {
  if (isJsonEqual(was ?? null, is ?? null)) return [];
  const change = was === undefined ? 'added' : `changed from ${JSON.stringify(was)}`;
  const reason = `cannot be ${change}; ${advice}`;
  return [{ field, reason }];
}

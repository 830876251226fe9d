// Compares two declarations of a kind. `KIND_OPTIONS` has the rule for each option.
import type { FieldError } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import type { KindDeclaration } from '../../declaration.js';
import { rulesUnder, type LoosenedRule } from './options/declaration-option.js';
import { changesDefault, hasDefault } from './options/field-options.js';
import { someFieldPair } from './options/field-pairs.js';
import { KIND_OPTIONS } from './options/kind-options.js';

const OPTIONS = Object.values(KIND_OPTIONS);

/** Returns an error for each change that is never allowed. */
export const immutablePropertyErrors = (
  before: KindDeclaration,
  after: KindDeclaration,
): FieldError[] => OPTIONS.flatMap(({ permanent }) => permanent(before, after));

/** Returns true if existing records must be checked before `after` replaces `before`. */
export const isStricterKindDeclaration = (
  before: KindDeclaration,
  after: KindDeclaration,
): boolean => OPTIONS.some(({ isStricter }) => isStricter(before, after));

/** Returns true if records must be rewritten once `after` is in effect. */
export const needsFinalRewrite = (before: KindDeclaration, after: KindDeclaration): boolean =>
  OPTIONS.some(({ rewrites }) => rewrites(before, after));

/** Lists the rules of `before` that `after` removes or weakens. */
export const loosenedRules = (before: KindDeclaration, after: KindDeclaration): LoosenedRule[] =>
  Object.entries(KIND_OPTIONS).flatMap(([option, { loosens }]) =>
    rulesUnder(option, loosens(before, after)),
  );

export const changesFieldType = (before: KindDeclaration, after: KindDeclaration): boolean =>
  someFieldPair(
    before,
    after,
    ({ was, is }) => was !== undefined && is !== undefined && was.type !== is.type,
  );

/**
 * Returns true if `after` changes or removes a default. A record that was written before its field
 * was added does not store that default, so the record must be rewritten before the change.
 */
export const replacesDefault = (before: KindDeclaration, after: KindDeclaration): boolean =>
  someFieldPair(
    before,
    after,
    ({ was, is }) =>
      was !== undefined && is !== undefined && hasDefault(was) && changesDefault(was, is),
  );

/** One property that differs between two kind declarations. */
interface Difference {
  readonly field: string;
  readonly before?: unknown;
  readonly after?: unknown;
}

/** Lists the differences between two kind declarations as they were submitted. */
export function diffKindDeclarations(before: unknown, after: unknown, path = ''): Difference[] {
  if (isJsonEqual(before, after)) return [];
  if (!isObject(before) || !isObject(after)) {
    return [
      {
        field: path,
        ...(before !== undefined && { before }),
        ...(after !== undefined && { after }),
      },
    ];
  }
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...names].flatMap((name) =>
    diffKindDeclarations(before[name], after[name], path === '' ? name : `${path}.${name}`),
  );
}

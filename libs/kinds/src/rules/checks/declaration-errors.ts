import type { FieldError } from '@metad/contract';
import type { CheckDeclaration, FieldDeclaration, KindDeclaration } from '../../declaration.js';
import { declaredConditionsOf } from '../../declared-conditions.js';
import { DECLARATION_LIMITS } from '../declaration-parser/declaration-limits.js';
import { walkFields } from '../declaration-parser/parse-fields.js';
import { ExpressionError, UnknownInputError } from '../expressions/expression-error.js';
import { CHECK_LIMITS } from '../expressions/expression-limits.js';
import { compileDeclaredCondition, hasConditions } from '../references/conditions.js';
import { checkCompilerOf, hasChecks, recordAsField } from './kind-checks.js';

const { allChecksMax, allCharsMax } = CHECK_LIMITS;
const { allPatternsSizeMax } = DECLARATION_LIMITS;

/** Matches the path of a declaration in a list or a map. A field may itself be named `of`. */
const REPEATED = /^(fields\.[^.]+\.)+of\./;

/** Validates the checks of a kind and its fields, and its conditions. Yields an error for every check that fails. */
export function* checkErrors(kind: KindDeclaration): Generator<FieldError> {
  if (!hasChecks(kind) && !hasConditions(kind)) return;
  let [count, length, patternSize] = [0, 0, 0];

  const excess = (): string | null => {
    if (count > allChecksMax) return `brings the kind to more than ${allChecksMax} checks`;
    if (length > allCharsMax)
      return `brings the checks of the kind to more than ${allCharsMax} characters`;
    return patternSize > allPatternsSizeMax
      ? `brings the patterns in the checks of the kind to more than ${allPatternsSizeMax} RE2 instructions`
      : null;
  };

  const compile = (
    path: string,
    field: FieldDeclaration,
    check: CheckDeclaration,
    compiler = checkCompilerOf(field),
  ): string | null => {
    count += 1;
    length += check.rule.length;
    if (excess() !== null) return excess();
    try {
      const condition = compiler(check);
      patternSize += condition.patternSize;
      return condition.readsOldSelf && REPEATED.test(path)
        ? 'cannot use oldSelf inside a list or a map; put the check on the list or map'
        : excess();
    } catch (error) {
      if (!(error instanceof ExpressionError)) throw error;
      const isOfRecord = error instanceof UnknownInputError && field === recordAsField(kind);
      return isOfRecord ? error.messageFor(kind.fields) : error.message;
    }
  };

  for (const [at, field] of [
    ['', recordAsField(kind)] as const,
    ...walkFields(kind.fields, 'fields'),
  ]) {
    for (const [name, check] of Object.entries(field.checks ?? {})) {
      const path = `${at && `${at}.`}checks.${name}`;
      const reason = compile(path, field, check);
      if (reason !== null) yield { field: `${path}.rule`, reason };
      else if (
        check.bindsSecrets !== undefined &&
        (at !== '' || !checkCompilerOf(field)(check).readsOldSelf)
      )
        yield {
          field: `${path}.bindsSecrets`,
          reason: 'is allowed only in a check of the kind that uses oldSelf',
        };
    }
  }
  for (const condition of declaredConditionsOf(kind)) {
    const { path, check, variable } = condition;
    const reason = compile(path, recordAsField(kind), check, () =>
      compileDeclaredCondition(kind, condition),
    );
    if (reason !== null) yield { field: `${path}.rule`, reason };
    else if (variable === 'parent' && kind.parent?.required !== true)
      yield { field: path, reason: 'needs a parent that exists; add required: true to parent' };
  }
}

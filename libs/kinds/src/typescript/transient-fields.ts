import { invalidArgumentError } from '@metad/contract';
import { patternAndDefaultErrors } from '../rules/declaration-parser/patterns-and-defaults.js';
import {
  parseFields,
  walkFields,
  type DeclaredFields,
} from '../rules/declaration-parser/parse-fields.js';

/**
 * Validates the fields of a custom command or the columns of a custom projection. These fields are
 * not part of a record, so some options would have no effect and are listed in `forbidden`. Throws
 * INVALID_ARGUMENT with paths that begin with `path`.
 */
export function parseTransientFields(
  submitted: Readonly<Record<string, unknown>>,
  path: string,
  forbidden: readonly ('default' | 'immutable')[] = ['default', 'immutable'],
): DeclaredFields {
  const fields = parseFields(submitted, path);
  const misplaced = [...walkFields(fields, path)].flatMap(([at, field]) =>
    [...forbidden, 'checks' as const]
      .filter((option) => field[option] !== undefined)
      .map((option) => ({ field: `${at}.${option}`, reason: 'has no effect here' })),
  );
  const errors = misplaced.length > 0 ? misplaced : patternAndDefaultErrors(fields, path);
  if (errors.length > 0) throw invalidArgumentError(errors);
  return fields;
}

// Checks that run only when a declaration is submitted. Their results depend on the pattern library
// and on the value rules, so a declaration that is already stored must not be subject to them.
import type { FieldError } from '@metad/contract';
import { RE2JS } from 're2js';
import type { FieldDeclaration } from '../../declaration.js';
import { fieldSchema, issuePath } from '../field-rules.js';
import { hasPattern, MAX_PATTERN_WORK, patternWork } from '../patterns.js';
import { DECLARATION_LIMITS } from './declaration-limits.js';
import { walkFields, type DeclaredFields } from './parse-fields.js';

const { patternSizeMax, allPatternsSizeMax, defaultBytesMax, allDefaultsBytesMax } =
  DECLARATION_LIMITS;

/** Checks that all patterns compile within their limits, and that each default fits its field. */
export function patternAndDefaultErrors(fields: DeclaredFields, path: string): FieldError[] {
  const errors = patternErrors(fields, path);
  // A default cannot be matched against an invalid pattern.
  return errors.length > 0 ? errors : defaultErrors(fields, path);
}

function patternErrors(fields: DeclaredFields, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const seen = new Set<string>();
  let total = 0;
  for (const [at, field] of walkFields(fields, path)) {
    if (!hasPattern(field)) continue;
    const add = (reason: string): void => void errors.push({ field: `${at}.pattern`, reason });
    let size: number;
    try {
      size = RE2JS.compile(field.pattern).programSize();
    } catch (error) {
      add(`is not a valid RE2 pattern: ${(error as Error).message}`);
      continue;
    }
    if (!seen.has(field.pattern)) total += size;
    seen.add(field.pattern);
    if (size > patternSizeMax) {
      add(
        `compiles to ${size} instructions, more than ${patternSizeMax}; use smaller repeat counts`,
      );
    } else if (total > allPatternsSizeMax) {
      add(`brings the patterns of the kind to more than ${allPatternsSizeMax} instructions`);
    }
    if (total > allPatternsSizeMax) break;
  }
  return errors;
}

function defaultErrors(fields: DeclaredFields, path: string): FieldError[] {
  const errors: FieldError[] = [];
  let total = 0;
  for (const [at, field] of walkFields(fields, path)) {
    if (field.default === undefined) continue;
    const bytes = Buffer.byteLength(JSON.stringify(field.default) ?? '');
    total += bytes;
    const reason =
      bytes > defaultBytesMax
        ? `must not exceed ${defaultBytesMax} bytes as JSON`
        : total > allDefaultsBytesMax
          ? `brings the defaults of the kind to more than ${allDefaultsBytesMax} bytes`
          : whyDefaultIsInvalid(field);
    if (reason !== null) errors.push({ field: `${at}.default`, reason });
  }
  return errors;
}

function whyDefaultIsInvalid(field: FieldDeclaration): string | null {
  if (patternWork({ field }, { field: field.default }) > MAX_PATTERN_WORK) {
    return 'has too much text to match against patterns';
  }
  const [issue] = fieldSchema(field, 'schema').safeParse(field.default).error?.issues ?? [];
  if (issue !== undefined) return `${issuePath(issue).replace(/^\./, '')} ${issue.message}`.trim();
  const isForbidden =
    field.type === 'enum' && field.initial?.includes(field.default as string) === false;
  return isForbidden ? 'must be one of the initial values' : null;
}

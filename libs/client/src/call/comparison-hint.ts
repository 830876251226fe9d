import { MetadError, type FieldError } from '@metad/contract';
import { isComparison } from '@metad/kinds';
import { parseJson } from '@metad/foundation';

interface Request {
  readonly expect?: Readonly<Record<string, unknown>>;
  readonly data: { readonly commands?: readonly Request[] };
}

const CONDITION_PATH = /^(?:data\.commands\.(\d+)\.)?expect\.(.+)$/;

/**
 * Explains the rejection of a comparison in `expect`, which a node reports as a value of the wrong
 * type unless the field is a number or a time. Returns any other error unchanged.
 */
export function withComparisonHint(error: unknown, payload: string): unknown {
  if (!(error instanceof MetadError) || !Array.isArray(error.details['faults'])) return error;
  const request = parseJson(payload) as Request;
  const namesComparison = (error.details['faults'] as FieldError[]).some(({ field }) => {
    const [, at, path = ''] = CONDITION_PATH.exec(field) ?? [];
    const step = at === undefined ? request : request.data.commands?.[Number(at)];
    return isComparison(step?.expect?.[path]);
  });
  if (!namesComparison) return error;
  const hint = 'expect compares only number and time fields';
  return new MetadError(error.code, `${error.message} (${hint})`, error.details);
}

import type { KindDeclaration } from '@metad/kinds';
import {
  checkImmutableFields,
  checkTransitions,
  normalizeFieldValues,
  withStoredStatus,
} from '@metad/kinds/rules';
import { convertedData } from '../declarative/computed-data.js';
import type { RecordData } from '../declarative/record-document.js';

/**
 * Names the `immutable` field or the check with `oldSelf` that forbids a record to return to its
 * earlier data. The `moves` of an enum do not count, because they describe only the way forward.
 */
export function findBrokenRule(
  kind: KindDeclaration,
  stored: RecordData,
  earlier: RecordData,
): string | undefined {
  const before = convertedData(kind, stored);
  const after = normalizeFieldValues(kind.fields, withStoredStatus(kind, before, earlier));
  const decision = checkImmutableFields(kind, before, after);
  if (decision?.accepted === false)
    return `the rule that ${String(decision.rejection.details?.['field'])} is immutable`;
  const rejection = checkTransitions(kind, before, after);
  if (rejection === null) return undefined;
  return `the check ${String(rejection.details?.['check'])} (${rejection.message})`;
}

import { formatNameSuggestion } from '@metad/contract';
import { findClosestName } from '@metad/foundation';

const warningsMax = 10;

/**
 * Returns a warning for each of the first keys of `value` that is not known. This is for files in
 * which a release accepted any key. Other files reject an unknown key.
 */
export const unknownKeyWarnings = (
  value: object,
  known: readonly string[],
  locate: (key: string) => string,
): string[] =>
  Object.keys(value)
    .filter((key) => !known.includes(key))
    .slice(0, warningsMax)
    .map((key) => {
      const shown = key.slice(0, 64);
      const hint = formatNameSuggestion(findClosestName(shown, known));
      return `warning: ${locate(key)}: the unknown key ${JSON.stringify(shown)} is ignored${hint}`;
    });

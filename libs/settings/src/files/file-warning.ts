import { formatNameSuggestion } from '@metad/contract';
import { findClosestName } from '@metad/foundation';

/** A probable mistake in a file that is still accepted, because a release accepted it. */
export interface FileWarning {
  readonly line: number;
  readonly reason: string;
}

export const FILE_WARNINGS_MAX = 20;

/** Returns a warning, with the closest known key, for each of the first unknown keys of an object. */
export function unknownKeyWarnings(
  value: object,
  known: readonly string[],
  lineOf: (key: string) => number,
): FileWarning[] {
  const names = new Set(known);
  return Object.keys(value)
    .filter((key) => !names.has(key))
    .slice(0, FILE_WARNINGS_MAX + 1)
    .map((key) => {
      const hint = formatNameSuggestion(findClosestName(key, known));
      const reason = `the unknown key ${JSON.stringify(key.slice(0, 64))} is ignored${hint}`;
      return { line: lineOf(key), reason };
    });
}

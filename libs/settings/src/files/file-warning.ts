import { formatNameSuggestion } from '@metad/contract';
import { findClosestName } from '@metad/foundation';

/** A probable mistake in a file that is still accepted, because a release accepted it. */
export interface FileWarning {
  readonly line: number;
  readonly reason: string;
}

export const FILE_WARNINGS_MAX = 20;

/** Returns the first unknown keys of an object, each with a suggestion of the closest known key. */
export const findUnknownKeys = (
  value: object,
  known: readonly string[],
): { key: string; subject: string; hint: string }[] =>
  Object.keys(value)
    .filter((key) => !known.includes(key))
    .slice(0, FILE_WARNINGS_MAX + 1)
    .map((key) => ({
      key,
      subject: `the unknown key ${JSON.stringify(key.slice(0, 64))}`,
      hint: formatNameSuggestion(findClosestName(key, known)),
    }));

import { parseByteSize, parseDuration } from '@metad/foundation';
import { UsageError } from '@metad/terminal/errors.js';

/**
 * A flag of a subcommand. Its long name is derived from its property name: `maxLag` becomes
 * `--max-lag`.
 */
export interface FlagDefinition<T> {
  readonly about: string;
  /** Placeholder for the flag's value in the help, such as `<ms>`. Boolean flags have none. */
  readonly value?: string;
  /** One-letter alias of the flag. */
  readonly short?: string;
  readonly isRequired?: true;
  /**
   * Parses the flag's value, or throws `UsageError`. If the flag is repeated, `before` is its value
   * so far.
   */
  read(text: string, flag: string, before?: T): T;
}

export type FlagDefinitions = Readonly<Record<string, FlagDefinition<unknown>>>;

/** Parsed values of the flags that were given on the command line. */
export type FlagValues<F extends FlagDefinitions> = {
  readonly [N in keyof F]?: F[N] extends FlagDefinition<infer T> ? T : never;
};

export const stringFlag = (
  value: string,
  about: string,
  short?: string,
): FlagDefinition<string> => ({
  value,
  about,
  read: (given) => given,
  ...(short !== undefined && { short }),
});

export const booleanFlag = (about: string): FlagDefinition<true> => ({ about, read: () => true });

/** Defines a string flag that can be repeated and can take several values at once. */
export const stringListFlag = (
  value: string,
  about: string,
): FlagDefinition<readonly string[]> => ({
  value,
  about,
  read: (given, _flag, before = []) => [...before, given],
});

export const keyValueFlag = (about: string): FlagDefinition<readonly string[]> =>
  stringListFlag('<pairs...>', about);

export const integerFlag = (
  value: string,
  about: string,
  min: number,
  max: number,
): FlagDefinition<number> => ({
  value,
  about,
  read: (given, flag) => parseIntegerInRange(flag, given, min, max),
});

/** Defines a flag that takes a number of `unit`, or a duration with its own unit such as `30s`. */
export const timeSpanFlag = (
  unit: 'ms' | 'seconds',
  about: string,
  min: number,
  max: number,
): FlagDefinition<number> => ({
  value: `<${unit}|duration>`,
  about,
  read(given, flag) {
    const value = /^\d+$/.test(given)
      ? Number(given)
      : parseDuration(given) / (unit === 'ms' ? 1 : 1_000);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    throw new UsageError(
      `${flag} must be from ${min} to ${max} ${unit}, as a whole number or a duration such as 30s, not "${given}"`,
    );
  },
});

export const byteSizeFlag = (about: string): FlagDefinition<number> => ({
  value: '<size>',
  about,
  read(given, flag) {
    const bytes = parseByteSize(given);
    if (bytes !== null) return bytes;
    throw new UsageError(`${flag} must be a size such as 64MiB, not "${given}"`);
  },
});

export const enumFlag = <const T extends string>(
  value: string,
  about: string,
  allowed: readonly T[],
  short?: string,
): FlagDefinition<T> => ({
  ...stringFlag(value, about, short),
  read(given, flag) {
    const found = allowed.find((each) => each === given);
    if (found !== undefined) return found;
    throw new UsageError(`${flag} must be one of ${allowed.join(', ')}, not "${given}"`);
  },
});

/** Parses an integer within a range. Throws a `UsageError` that names the flag or argument. */
export function parseIntegerInRange(name: string, given: string, min: number, max: number): number {
  const value = /^\d+$/.test(given) ? Number(given) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new UsageError(`${name} must be a whole number from ${min} to ${max}, not "${given}"`);
}

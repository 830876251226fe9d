/** Finds unquoted values that YAML 1.2, which metad reads, and Kubernetes read differently. */
import { Scalar } from 'yaml';

const BOOLEAN = /^([yYnN]|[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF)$/;
const NUMBER = /^[-+]?(0b[01]+|0o[0-7]+|0x[\da-f]+|\d+(\.\d*)?)$/i;
const charactersMax = 64;

/** Returns an error message for a number such as `0400`, which may be octal or decimal. */
export function describeAmbiguousNumber({ value, source = '' }: Scalar): string | null {
  if (typeof value !== 'number' || !/^[-+]?0[0-7]+$/.test(source)) return null;
  const octal = parseInt(source, 8);
  if (octal === value) return null;
  const written = source.slice(0, charactersMax);
  // YAML 1.2 has no negative octal numbers.
  const asOctal = octal < 0 ? octal : `0o${octal.toString(8)}`;
  return (
    `${written} is ambiguous, because Kubernetes and YAML 1.1 read it as ${octal}; ` +
    `write ${asOctal} for that number, ${value} for the decimal number, or "${written}" for a string`
  );
}

/**
 * Returns a warning for a string such as `no` or `1_000`. It cannot be an error, because releases
 * up to 0.3 print such strings without quotes, and their output must still apply.
 */
export function describeAmbiguousString({ value, type, tag }: Scalar): string | null {
  if (typeof value !== 'string' || type !== Scalar.PLAIN || tag !== undefined) return null;
  if (value.length > charactersMax) return null;
  const warning = (other: string, fix: string): string =>
    `${value} is read as a string, but Kubernetes reads ${other}; write "${value}" or ${fix}`;
  if (BOOLEAN.test(value)) return warning('a boolean', String(/^(y|on)/i.test(value)));
  const isNumber = !value.startsWith('_') && NUMBER.test(value.replaceAll('_', ''));
  return isNumber ? warning('a number', 'plain decimal digits') : null;
}

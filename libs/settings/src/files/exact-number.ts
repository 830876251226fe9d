export const INEXACT_NUMBER_MESSAGE = 'the number cannot be stored exactly; write it as a string';

const significantDigits = (decimal: string): string =>
  /[1-9](?:\d*[1-9])?/.exec(decimal.replace(/e.*/i, '').replace('.', ''))?.[0] ?? '';

/**
 * Returns true if a decimal number keeps its digits when it is stored as a double and printed
 * again. A fraction may also have up to 17 digits that identify its double, as
 * 0.10000000000000001 does, because many programs print doubles that way.
 */
export function isExactNumber(decimal: string): boolean {
  const value = Number(decimal);
  if (!Number.isFinite(value)) return false;
  const digits = significantDigits(decimal);
  if (digits === significantDigits(String(value))) return true;
  if (Number.isInteger(value) || digits.length > 17) return false;
  return digits === significantDigits(value.toPrecision(digits.length));
}

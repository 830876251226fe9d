/** Each size unit is 1,024 times the previous one. */
const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'] as const;
const SIZE = /^(\d{1,15})(B|KiB|MiB|GiB|TiB)?$/;

/**
 * Parses a size such as `64MiB` or a plain number of bytes. Returns null if the size is invalid.
 */
export function parseByteSize(text: string): number | null {
  const [, count, unit = 'B'] = SIZE.exec(text) ?? [];
  const bytes = Number(count) * 1_024 ** UNITS.findIndex((each) => each === unit);
  return Number.isSafeInteger(bytes) ? bytes : null;
}

/** Formats a byte count with about three significant digits, such as `64MiB` or `1.25GiB`. */
export function formatByteSize(bytes: number): string {
  const unit = Math.max(0, UNITS.filter((_unit, at) => bytes >= 1_024 ** at).length - 1);
  const count = bytes / 1_024 ** unit;
  return `${count >= 100 ? Math.round(count) : Number(count.toPrecision(3))}${UNITS[unit]}`;
}

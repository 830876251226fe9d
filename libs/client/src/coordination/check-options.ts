import { DEFAULT_API_LIMITS, MetadError } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { MAX_TTL_MS, MIN_TTL_MS } from '@metad/kinds';

/** The time to live of a lock, a leadership or a registration whose options do not state one. */
export const ttlMsDefault = 15_000;
/** Maximum size of the label from which the name of a lock's owner is built. That name may have 1,024 bytes. */
export const ownerLabelBytesMax = 1_000;
/** Maximum size of a lock's name. A record's id also holds a slash and the second key field. */
export const lockNameBytesMax = DEFAULT_API_LIMITS.keyBytesMax - '/lock'.length;

/** Returns what is wrong with a value, such as `must be a function`, or null if the value is valid. */
export type Check = (value: unknown) => string | null;

export const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined ? null : check(value);

export const text =
  (bytesMax: number): Check =>
  (value) => {
    if (typeof value !== 'string' || value === '') return 'must be a non-empty string';
    if (/[\p{Cc}\p{Cs}]/u.test(value)) {
      return 'must not contain control characters or half a surrogate pair';
    }
    return Buffer.byteLength(value) > bytesMax ? `must not exceed ${bytesMax} bytes` : null;
  };

/** Checks a key field of a record. */
export const id =
  (bytesMax: number = DEFAULT_API_LIMITS.keyBytesMax): Check =>
  (value) =>
    text(bytesMax)(value) ?? (String(value).includes('/') ? 'must not contain a slash' : null);

export const integer =
  (min: number, max: number): Check =>
  (value) =>
    typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
      ? null
      : `must be an integer from ${min} to ${max}`;

export const boolean: Check = (value) => (typeof value === 'boolean' ? null : 'must be a boolean');

const isFunction: Check = (value) => (typeof value === 'function' ? null : 'must be a function');

/** Checks of the arguments and options that several coordination methods share. */
export const checks = {
  lockName: id(lockNameBytesMax),
  handler: isFunction,
  ttlMs: optional(integer(MIN_TTL_MS, MAX_TTL_MS)),
  owner: optional(text(ownerLabelBytesMax)),
  signal: optional((value) => (value instanceof AbortSignal ? null : 'must be an AbortSignal')),
  onError: optional(isFunction),
};

/** Throws INVALID_ARGUMENT, naming the method and the argument, if the value fails the check. */
export function checkArgument(method: string, name: string, value: unknown, check: Check): void {
  const problem = check(value);
  if (problem !== null) throw invalidArgument(method, name, problem);
}

/** Throws INVALID_ARGUMENT, naming the option, if an option is unknown or fails its check. */
export function checkOptions(
  method: string,
  options: unknown,
  checksByName: Readonly<Record<string, Check>>,
): void {
  if (!isObject(options)) throw invalidArgument(method, 'options', 'must be an object');
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(checksByName, name));
  if (unknown !== undefined) {
    const known = Object.keys(checksByName).join(', ');
    throw invalidArgument(method, unknown, `is not an option; the options are ${known}`);
  }
  for (const [name, check] of Object.entries(checksByName)) {
    checkArgument(method, name, options[name], check);
  }
}

const invalidArgument = (method: string, field: string, reason: string): MetadError =>
  new MetadError('INVALID_ARGUMENT', `${method}: ${field} ${reason}`, {
    faults: [{ field, reason }],
  });

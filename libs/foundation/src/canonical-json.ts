/**
 * Serializes a value as JSON with sorted keys, so that equal data always yields the same string.
 * PostgreSQL's `jsonb` preserves neither key order nor spacing, and a row must have the same hash
 * when it is read back.
 */
export const canonicalJson = (value: unknown): string => JSON.stringify(sorted(value) ?? null);

/**
 * Returns the value with the keys of every object in ascending order. Objects that are already
 * sorted are not copied. JavaScript always lists integer keys first, but their order is
 * deterministic too.
 */
function sorted(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || isInOrder(value)) return value;
  if (Array.isArray(value)) return value.map(sorted);
  const fields = value as Readonly<Record<string, unknown>>;
  // Only an object without a prototype stores a key named `__proto__` like any other key, but such
  // an object is slower to fill and to serialize.
  const hasProtoKey = Object.hasOwn(fields, '__proto__');
  const copy = (hasProtoKey ? Object.create(null) : {}) as Record<string, unknown>;
  for (const name of Object.keys(fields).sort()) copy[name] = sorted(fields[name]);
  return copy;
}

function isInOrder(value: object): boolean {
  if (Array.isArray(value)) return value.every(isFieldInOrder);
  let last = '';
  const fields = value as Readonly<Record<string, unknown>>;
  for (const name in fields) {
    if (name < last || !isFieldInOrder(fields[name])) return false;
    last = name;
  }
  return true;
}

const isFieldInOrder = (field: unknown): boolean =>
  typeof field !== 'object' || field === null || isInOrder(field);

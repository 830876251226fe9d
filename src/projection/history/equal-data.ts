type Fields = Readonly<Record<string, unknown>>;

/** Returns true if two JSON values are deeply equal, that is, have the same canonical text. */
export function isJsonEqual(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (typeof one !== 'object' || typeof other !== 'object') return false;
  if (one === null || other === null || Array.isArray(one) !== Array.isArray(other)) return false;
  const [left, right] = [one as Fields, other as Fields];
  for (const name in left) if (!isJsonEqual(left[name], own(right, name))) return false;
  for (const name in right)
    if (right[name] !== undefined && !Object.hasOwn(left, name)) return false;
  return Array.isArray(one) ? one.length === (other as readonly unknown[]).length : true;
}

/** Returns an own property and ignores inherited ones, since a label may be named `constructor`. */
const own = (object: Fields, name: string): unknown =>
  Object.hasOwn(object, name) ? object[name] : undefined;

/**
 * Compares two JSON values deeply, ignoring property order and treating null or undefined
 * properties as absent. Values that are equal by this test have the same `hashContent`.
 */
export function hasSameJsonContent(left: unknown, right: unknown): boolean {
  if (left === right) return true;
  if (typeof left !== 'object' || typeof right !== 'object') return isAbsent(left, right);
  if (left === null || right === null) return isAbsent(left, right);
  if (Array.isArray(left) || Array.isArray(right)) return sameList(left, right);
  return sameObject(left as Properties, right as Properties);
}

type Properties = Readonly<Record<string, unknown>>;

const isAbsent = (left: unknown, right: unknown): boolean =>
  (left === null || left === undefined) && (right === null || right === undefined);

function sameList(left: unknown, right: unknown): boolean {
  if (!Array.isArray(left) || !Array.isArray(right) || left.length !== right.length) return false;
  return left.every((value, at) => hasSameJsonContent(value, right[at]));
}

function sameObject(left: Properties, right: Properties): boolean {
  for (const name in left) {
    if (!hasSameJsonContent(left[name], own(right, name))) return false;
  }
  for (const name in right) {
    if (isPresent(right[name]) && !isPresent(own(left, name))) return false;
  }
  return true;
}

const isPresent = (value: unknown): boolean => value !== null && value !== undefined;

/**
 * Reads a property but ignores inherited ones. Otherwise a user-defined key such as `constructor`
 * would match a member of `Object.prototype`.
 */
const own = (object: Properties, name: string): unknown =>
  Object.hasOwn(object, name) ? object[name] : undefined;

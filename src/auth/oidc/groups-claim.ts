const groupsMax = 1_000;

/** Returns the groups in the claim at `path`, or null if no string or list is there. */
export function readGroupsClaim(claims: object, path: string): readonly string[] | null {
  const value = findClaim(claims, path);
  if (typeof value === 'string') return [value];
  if (!Array.isArray(value)) return null;
  return value.filter((group) => typeof group === 'string').slice(0, groupsMax);
}

/**
 * Returns the value at a dotted path. A dot can also be part of a claim's name, as the first one in
 * `kubernetes.io.namespace` is, so longer names are tried first.
 */
function findClaim(claims: unknown, path: string): unknown {
  if (typeof claims !== 'object' || claims === null) return undefined;
  for (let end = path.length; end > 0; end = path.lastIndexOf('.', end - 1)) {
    const name = path.slice(0, end);
    if (!Object.hasOwn(claims, name)) continue;
    const value = (claims as Record<string, unknown>)[name];
    const found = name === path ? value : findClaim(value, path.slice(end + 1));
    if (found !== undefined) return found;
  }
  return undefined;
}

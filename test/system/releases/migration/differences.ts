import type { Row } from '../cluster.js';

/** The absence of these fields has a meaning, so a later version must not add them to an answer. */
const optionalFields = new Set(['owner', 'fence', 'ttlMs', 'node', 'tier', 'zone']);

/** An application chooses the keys of these objects, so a later version must not add any. */
const applicationObjects = new Set(['labels', 'metadata', 'headers']);

/**
 * Lists every place where `later` has something else than `earlier`, which release 0.1 has
 * returned. Fields that release 0.1 does not know may be added.
 */
export function differences(earlier: unknown, later: unknown): string[] {
  const found: string[] = [];
  const visit = (before: unknown, after: unknown, field: string, path: string): void => {
    if (before === after || isProlonged(field, before, after)) return;
    if (Array.isArray(before) && Array.isArray(after) && before.length === after.length) {
      before.forEach((item, at) => visit(item, after[at], '', `${path}[${at}]`));
    } else if (isObject(before) && isObject(after)) {
      const forbidden = Object.keys(after).filter(
        (name) => applicationObjects.has(field) || optionalFields.has(name),
      );
      for (const name of new Set([...Object.keys(before), ...forbidden])) {
        visit(before[name], after[name], name, `${path}.${name}`);
      }
    } else {
      found.push(`${path}: ${abbreviate(before)} became ${abbreviate(after)}`);
    }
  };
  visit(earlier, later, '', '');
  return found;
}

const abbreviate = (value: unknown): string => String(JSON.stringify(value)).slice(0, 200);

const isObject = (value: unknown): value is Row =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** A new leader gives every lease its full time again. */
const isProlonged = (field: string, earlier: unknown, later: unknown): boolean =>
  field === 'expiresAt' && Date.parse(String(later)) >= Date.parse(String(earlier));

import type { Row } from '../cluster.js';

/** Returns true if a field may have the value `later` after the migration instead of `earlier`. */
export type Tolerance = (field: string, earlier: unknown, later: unknown) => boolean;

/** The absence of these fields has a meaning, so a later version must not add them to an answer. */
const optionalFields = new Set([
  ...['error', 'owner', 'fence', 'ttlMs', 'node', 'tier', 'zone'],
  ...['actor', 'reason', 'command', 'commandId', 'before'],
]);

/** An application chooses the keys of these objects, so a later version must not add any. */
const applicationObjects = new Set(['labels', 'metadata', 'headers']);

/**
 * Lists every place where a program of release 0.1 would read something else in `later` than
 * in `earlier`. Fields that release 0.1 does not know may be added.
 */
export function differences(earlier: unknown, later: unknown, tolerates: Tolerance): string[] {
  const found: string[] = [];
  const visit = (before: unknown, after: unknown, field: string, path: string): void => {
    if (before === after || tolerates(field, before, after)) return;
    if (Array.isArray(before) && Array.isArray(after) && before.length === after.length) {
      before.forEach((item, at) => visit(item, after[at], '', `${path}[${at}]`));
    } else if (isObject(before) && isObject(after)) {
      const forbidden = Object.keys(after).filter(
        (name) =>
          applicationObjects.has(field) ||
          // No event of release 0.1 has a reason, so its absence there has no meaning.
          (optionalFields.has(name) && !(name === 'reason' && after['event'] === 'change')),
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

/** The only form of a position that release 0.1's client can parse. */
const positionPattern = /^m1\.\w+\.\d+\.\d+(,m1\.\w+\.\d+\.\d+)*$/;

/** Compares two answers about the same stored data. Versions, fences and times must be equal. */
export const sameData: Tolerance = (field, earlier, later) => {
  switch (field) {
    case 'position':
    case 'previous':
      return positionPattern.test(String(later));
    case 'lagMs':
    case 'message':
      return typeof earlier === typeof later;
    case 'expiresAt':
      // A new leader gives every lease its full time again.
      return Date.parse(String(later)) >= Date.parse(String(earlier));
    case 'known':
      return (
        Array.isArray(earlier) &&
        Array.isArray(later) &&
        earlier.every((name) => later.includes(name))
      );
    case 'faults':
      return Array.isArray(later) && faultyFields(earlier) === faultyFields(later);
    default:
      return false;
  }
};

const faultyFields = (faults: unknown): string =>
  ((faults ?? []) as Row[]).map(({ field }) => String(field)).join();

/** Fields whose values depend on when, and in which namespace, a command was sent. */
const circumstantialFields = new Set([
  ...['namespace', 'commandId', 'watchId', 'partition', 'index'],
  ...['version', 'mapVersion', 'tableVersion', 'fence'],
  ...['time', 'createdAt', 'updatedAt', 'expiresAt', 'validFrom', 'validTo', 'lateMs'],
]);

/** Compares the answers to two runs of the same requests in different namespaces. */
export const sameBehaviour: Tolerance = (field, earlier, later) => {
  if (circumstantialFields.has(field)) return typeof earlier === typeof later;
  // A command that was sent again after a leader change is answered as a duplicate.
  if (field === 'outcome' && (earlier === 'duplicate' || later === 'duplicate')) return true;
  return field === 'duplicate' || field === 'resent' || sameData(field, earlier, later);
};

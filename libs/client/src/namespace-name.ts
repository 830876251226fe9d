import { invalidFieldError, requireValidName } from '@metad/contract';

/**
 * Returns the name of a namespace, or `_all`. Throws INVALID_ARGUMENT for any other value. The node cannot
 * check that: it would receive `undefined` as a valid name in the subject, and a wildcard not at all.
 */
export function requireNamespace(name: unknown): string {
  if (typeof name === 'string') return requireValidName('namespace', name);
  const found = name === null ? 'null' : typeof name;
  throw invalidFieldError('namespace', `must be a string, but is ${found}`);
}

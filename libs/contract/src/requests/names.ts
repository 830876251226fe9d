import { ALL_NAMESPACES, mustBeName } from '../subjects.js';
import { invalidField } from '../faults.js';

const nameCharsMax = 64;

/**
 * A name may stand in the subject or path, in the body, or in both alike. `sentTo` is null where
 * the subject names none. Throws INVALID_ARGUMENT.
 */
export function nameOf(field: string, sentTo: string | null, inBody: unknown): string {
  if (inBody === undefined && sentTo !== null) return sentTo;
  if (inBody === undefined) throw invalidField(field, 'is required');
  if (typeof inBody !== 'string' || inBody.length > nameCharsMax) {
    throw invalidField(field, `must be a text of up to ${nameCharsMax} characters`);
  }
  if (sentTo === null || inBody === sentTo) return inBody;
  throw invalidField(field, `differs from ${sentTo}, where the request was sent`);
}

export const namespaceOf = (sentTo: string | null, inBody: unknown): string =>
  mustBeName('namespace', nameOf('namespace', sentTo, inBody));

/** A command is for one namespace. Throws INVALID_ARGUMENT. */
export function mustBeForOne(namespace: string): void {
  if (namespace !== ALL_NAMESPACES) return;
  const reason = `${ALL_NAMESPACES} spans all namespaces: a command is for one of them`;
  throw invalidField('namespace', reason);
}

/** And so is a query about one record. Throws INVALID_ARGUMENT. */
export function mustBeAboutOne(namespace: string, query: string): void {
  if (namespace !== ALL_NAMESPACES) return;
  throw invalidField('namespace', `must be one: ${query} is about one record`);
}

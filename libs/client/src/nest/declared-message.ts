/**
 * Finds the text that an application has declared in the message of a rejection.
 *
 * A rejection does not mark that text, and cannot gain a mark without a new feature level, because
 * snapshots contain rejections. For the same reason, the wording around the text never changes, so it can
 * be removed here, for the nodes of every release. `checkRejection` in `@metad/kinds` writes the message:
 *
 *     [commands.1 (PutTenant): ][field or target: ]text[ (the check cannot be evaluated…)]
 */
import type { MetadError } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { isRuleViolation } from '../kinds/rule-violation.js';

const NOT_EVALUATED = / \(the check cannot be evaluated(?:; .+)?\)$/s;

/**
 * Returns the `message` of the check, requirement or condition that has rejected a command. Returns null
 * if it has none, if it could not be evaluated, if the error has another cause, or if the error's message
 * has an unexpected form.
 */
export function declaredMessageOf(error: MetadError): string | null {
  const { message, details } = error;
  const { check, position } = details;
  // Only the rejection of a command has a position.
  if (!isRuleViolation(error, 'check') || typeof check !== 'string' || position === undefined)
    return null;
  const prefix = stepPrefixOf(details) + subjectPrefixOf(details);
  if (!message.startsWith(prefix)) return null;
  const text = message.slice(prefix.length);
  return text.startsWith(`the check ${check} requires `) || NOT_EVALUATED.test(text) ? null : text;
}

function stepPrefixOf({ at, command }: MetadError['details']): string {
  return typeof at === 'number' ? `commands.${at} (${String(command)}): ` : '';
}

function subjectPrefixOf({ field, target }: MetadError['details']): string {
  if (isObject(target)) return `${String(target['kind'])} ${String(target['id'])}: `;
  return typeof field === 'string' ? `${field}: ` : '';
}

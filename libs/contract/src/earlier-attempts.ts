import { ERROR_CODES, MetadError } from './errors.js';

/**
 * Returns true if the rejection of a retry proves that no attempt with the same command id has taken
 * effect. `libs/go` has the same rule.
 *
 * That holds only for a rejection made after deduplication, which has the position of its log entry. Any
 * earlier check can reject the retry of a stored command, because the keys, kinds, feature level or limits
 * may differ from those that the first attempt met. COMMAND_ID_REUSED proves nothing either, because a
 * leader that lacks the first attempt's key seals the same secret into another text.
 */
export function settlesEarlierAttempts({ code, details }: MetadError): boolean {
  return CONFLICT_CODES.has(code) || (RULE_CODES.has(code) && details['position'] !== undefined);
}

/** No earlier check gives these codes, apart from a lock's queue, which never rejects the lock's holder. */
const CONFLICT_CODES = new Set(['VERSION_CONFLICT', 'PRECONDITION_FAILED', 'ALREADY_OWNED']);
const RULE_CODES = new Set(['RULE_VIOLATED', 'NOT_FOUND', 'INVALID_ARGUMENT']);

/** Returns the error of a command whose last attempt has failed without settling an earlier one. */
export function unsettledOutcomeError(last: MetadError, attempts: number): MetadError {
  const rejection = ERROR_CODES[last.code].retryable ? '' : ` (a retry failed: ${last.message})`;
  const message = `the command may or may not have taken effect; retry with the same commandId${rejection}`;
  const error = new MetadError('OUTCOME_UNKNOWN', message, { attempts, lastCode: last.code });
  return Object.defineProperty(error, 'cause', { value: last, writable: true, configurable: true });
}

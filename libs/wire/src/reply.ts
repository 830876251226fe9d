import { ERROR_CODES, MetadError, type ErrorCode } from '@metad/contract';
import { isObject, parseJson } from '@metad/foundation';

export type ParsedReplyBody = Readonly<Record<string, unknown>>;

const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** Parses a reply. Returns its value, or the MetadError that it carries. Never throws. */
export function readReply(data: Uint8Array): ParsedReplyBody | MetadError {
  const text = UTF8.decode(data);
  let value: unknown;
  try {
    value = parseJson(text);
  } catch {
    return unreadable();
  }
  if (!isObject(value)) return unreadable();
  const { error } = value;
  if (error === undefined) return value;
  return typeof error === 'object' && error !== null ? asError(error) : unreadable();
}

const unreadable = (): MetadError =>
  new MetadError('OUTCOME_UNKNOWN', 'received a malformed reply; retry the request');

interface WireError {
  readonly code?: unknown;
  readonly message?: unknown;
  readonly details?: unknown;
  readonly definite?: unknown;
  readonly retryable?: unknown;
}

function asError(error: WireError): MetadError {
  const details = typeof error.details === 'object' && error.details !== null ? error.details : {};
  const message =
    typeof error.message === 'string'
      ? error.message
      : 'the server returned an error without a description';
  if (typeof error.code === 'string' && Object.hasOwn(ERROR_CODES, error.code)) {
    return new MetadError(error.code as ErrorCode, message, details as ParsedReplyBody);
  }
  return new MetadError(nearestCode(error), message, { ...details, code: error.code });
}

/**
 * Maps an error code that this client does not know, sent by a newer server, to a known code. The
 * chosen code preserves whether the command may have taken effect and, if it did not, whether it
 * can be retried.
 */
function nearestCode({ definite, retryable }: WireError): ErrorCode {
  if (definite !== true) return 'OUTCOME_UNKNOWN';
  return retryable === true ? 'OVERLOADED' : 'RULE_VIOLATED';
}

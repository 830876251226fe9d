import { ERROR_CODES, MetadError, type HashPoint } from '@metad/contract';
import type { RequestOutcome } from '../wire/requester.js';

/** A serialized command or query. Every attempt sends the same payload. */
export interface PreparedCall {
  readonly kind: 'command' | 'query';
  readonly namespace: string;
  readonly name: string;
  readonly payload: string;
  /** The NATS subject on which any node accepts this call. */
  readonly subject: string;
  /**
   * The hash point that selects the partition leader to call. Null if any node should be called.
   */
  readonly point: HashPoint | null;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** Returns true if a normally final error came from a lagging node and is worth a retry. */
  readonly isOfLaggard?: (error: MetadError) => boolean;
}

/** Returns the error for a request that got no reply. `failure` is the last connection error. */
export function noReplyError(
  kind: PreparedCall['kind'],
  subject: string,
  outcome: Exclude<RequestOutcome, { kind: 'reply' }>,
  failure?: unknown,
): MetadError {
  if (outcome.kind === 'timeout') {
    return kind === 'command'
      ? new MetadError(
          'OUTCOME_UNKNOWN',
          'timed out waiting for a reply; retry with the same commandId',
        )
      : new MetadError('DEADLINE_EXCEEDED', 'timed out waiting for a reply');
  }
  const { reason } = outcome;
  const details = { reason };
  switch (reason) {
    case 'nobody':
      return new MetadError('NO_LEADER', `no metad node is subscribed to ${subject}`, details);
    case 'full':
      return new MetadError('OVERLOADED', 'this client has too many calls in flight', details);
    case 'closed':
      return new MetadError('NO_LEADER', 'the connection is closed; nothing was sent', details);
    case 'disconnected': {
      const why = failure instanceof Error ? `: ${failure.message}` : '';
      return new MetadError('NO_LEADER', `there is no connection to the broker${why}`, details);
    }
    case 'forbidden':
      return new MetadError('FORBIDDEN', `the broker denied publishing to ${subject}`, details);
  }
}

/**
 * Error codes that a node returns before it checks whether the command is already in the log. These
 * errors do not reveal whether an earlier attempt took effect.
 */
const PRE_LOG_ERROR_CODES: ReadonlySet<MetadError['code']> = new Set<MetadError['code']>([
  'UNAUTHENTICATED',
  'FORBIDDEN',
  'DEADLINE_EXCEEDED',
  'QUOTA_EXCEEDED',
  'TOO_LARGE',
  'NO_LEADER', // NO_LEADER is final only if the connection is closed.
]);

/** Returns true if the error proves that no earlier attempt of the command took effect either. */
export const isDefiniteRejection = ({ code }: MetadError): boolean =>
  !ERROR_CODES[code].retryable && !PRE_LOG_ERROR_CODES.has(code);

/**
 * Returns the error to throw after the last attempt. If an earlier attempt may have been received,
 * the result is OUTCOME_UNKNOWN unless the command itself was rejected. An error such as NO_LEADER
 * applies only to the last attempt.
 */
export function finalCallError(
  last: MetadError,
  retryable: boolean,
  inDoubt: boolean,
  attempts: number,
): MetadError {
  if (!inDoubt || (!retryable && !PRE_LOG_ERROR_CODES.has(last.code))) return last;
  if (last.code === 'OUTCOME_UNKNOWN' && attempts === 1) return last;
  const message = 'the command may or may not have taken effect; retry with the same commandId';
  return new MetadError('OUTCOME_UNKNOWN', message, { attempts, lastCode: last.code });
}

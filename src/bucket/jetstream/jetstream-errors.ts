import { JetStreamApiCodes, JetStreamApiError } from '@nats-io/jetstream';
import { errors } from '@nats-io/transport-node';
import { BucketError, ValueRejected } from '../bucket-error.js';

export const requestTimeoutMs = 5_000;

const WRONG_SEQUENCE_CODES: readonly number[] = [
  JetStreamApiCodes.StreamWrongLastSequence,
  JetStreamApiCodes.StreamWrongLastSequenceUnknown,
];
/** The limits of the account, of the server, and of the stream's store. */
const NO_ROOM_CODES: readonly number[] = [10_002, 10_023, 10_077];
const MESSAGE_TOO_LARGE_CODE = 10_054;

export const isWrongSequence = (error: unknown): boolean =>
  error instanceof JetStreamApiError && WRONG_SEQUENCE_CODES.includes(error.code);

export const isStreamMissing = (error: unknown): boolean =>
  error instanceof JetStreamApiError && error.code === JetStreamApiCodes.StreamNotFound;

/** Returns true for the error of the first write to a replicated 2.9 stream after a jump of its sequence. */
export const isFirstWriteFailure = (error: unknown): boolean =>
  error instanceof JetStreamApiError && error.message === 'expected sequence does not match store';

/** Returns true if a fetch has reached no consumer, and has therefore consumed nothing. */
export const isConsumerUnreachable = (error: unknown): boolean =>
  error instanceof Error && error.message.startsWith('no responders');

/** The library reports any request without responders under this name, and does not export the class. */
const isUnanswered = (error: Error): boolean => error.name === 'JetStreamNotEnabled';

/** Translates the error of a request to JetStream. */
export function toBucketError(thrown: unknown, stream: string): BucketError {
  const error = thrown as Error;
  if (error instanceof BucketError) return error;
  if (isStreamMissing(error))
    return new BucketError('mismatch', `the stream ${stream} was deleted`);
  if (error instanceof errors.TimeoutError)
    return new BucketError('timeout', `JetStream did not answer within ${requestTimeoutMs} ms`);
  if (isUnanswered(error)) {
    const message = "JetStream is not enabled on the broker, or for the node's account and domain";
    return new BucketError('error', message);
  }
  const denial = [error, error.cause].find((one) => one instanceof errors.PermissionViolationError);
  if (denial !== undefined) {
    const { operation, subject } = denial;
    return new BucketError('error', `the broker denies the node's ${operation} on ${subject}`);
  }
  return new BucketError('error', `a request for the stream ${stream} failed: ${error.message}`);
}

/** Translates the error of a write. */
export function toWriteError(thrown: unknown, stream: string, key: string): Error {
  const error = thrown as Error;
  if (isWrongSequence(error))
    return new BucketError('conflict', `the key ${key} of ${stream} was changed or lost`);
  if (isUnanswered(error))
    return new BucketError('mismatch', `the stream ${stream} was deleted, or has no leader`);
  const hasNoRoom = error instanceof JetStreamApiError && NO_ROOM_CODES.includes(error.code);
  const isTooLarge =
    (error instanceof JetStreamApiError && error.code === MESSAGE_TOO_LARGE_CODE) ||
    (error instanceof errors.InvalidArgumentError && error.message.includes('max_payload'));
  return hasNoRoom || isTooLarge
    ? new ValueRejected(error.message, hasNoRoom)
    : toBucketError(error, stream);
}

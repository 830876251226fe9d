import type { HandlerFailure } from '../cqrs/handler-failure.js';
import type { RecordMessage } from './model-caller.js';
import type { FeedFailure } from './model-state.js';
import { isTransient } from './tables/index.js';

/** A message that a handler, or PostgreSQL, has not accepted. */
export interface Rejection {
  readonly message: RecordMessage;
  readonly error: HandlerFailure;
  /** The error as the model's state stores it. */
  readonly failure: FeedFailure;
  /** False in a batch, where the rows of any earlier message can cause the error. */
  readonly isCertain: boolean;
  /** The time that the failure has taken if that was long, and otherwise 0. */
  readonly slowMs: number;
}

/** A statement after an error that the handler has caught fails in this way, whatever that error was. */
const IN_FAILED_SQL_TRANSACTION = '25P02';

/** Returns true if the database is at fault, and not the message. */
export const isTransientRejection = ({ error: { cause } }: Rejection): boolean =>
  isTransient(cause) && (cause as { code: unknown }).code !== IN_FAILED_SQL_TRANSACTION;

export const withNote = (rejection: Rejection, note: string): Rejection => ({
  ...rejection,
  failure: { ...rejection.failure, message: `${rejection.failure.message} (${note})` },
});

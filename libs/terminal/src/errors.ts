import { MetadError } from '@metad/contract';

/** Exit codes of metactl. Scripts depend on them, so they must not change. */
export const EXIT_CODES = {
  done: 0,
  usage: 1,
  cannotConnect: 2,
  notAllowed: 3,
  rejected: 4,
  serverFault: 5,
  outcomeUnknown: 6,
  degraded: 7,
} as const;

export type ExitCode = (typeof EXIT_CODES)[keyof typeof EXIT_CODES];

/** Base class of errors that determine the exit code of metactl. */
export abstract class CliError extends Error {
  abstract readonly exitCode: ExitCode;
}

/** The command line or its input is invalid. The message explains how to correct it. */
export class UsageError extends CliError {
  readonly exitCode = EXIT_CODES.usage;
}

/** The broker is unreachable or rejected the connection. No request was sent. */
export class CannotConnect extends CliError {
  readonly exitCode = EXIT_CODES.cannotConnect;
}

/**
 * The request was not delivered, usually because NATS reported that the subject has no subscriber.
 */
export class NoRespondersError extends CliError {
  readonly exitCode = EXIT_CODES.cannotConnect;
}

export const LOGIN_HINT =
  'use a login with the broker role Admin, through NATS_NKEY, NATS_CREDS or --context';

/** The broker's permissions forbid this subject. */
export class NotPermitted extends CliError {
  readonly exitCode = EXIT_CODES.notAllowed;

  /** `hint` says which setting or login would be permitted. */
  constructor(
    message: string,
    readonly hint = LOGIN_HINT,
  ) {
    super(message);
  }
}

/** The request timed out, so the operation may or may not have taken effect. */
export class CliTimeoutError extends CliError {
  readonly exitCode = EXIT_CODES.serverFault;
}

/** A verification has found no defect, but could not examine everything. */
export class IncompleteVerification extends CliError {
  readonly exitCode = EXIT_CODES.serverFault;
}

/** Thrown when metactl cannot tell whether a command has taken effect. */
export class OutcomeUnknown extends CliError {
  readonly exitCode = EXIT_CODES.outcomeUnknown;
}

/**
 * Thrown when the user's input was rejected. If the input is a file of kind declarations, the
 * message gives the location of each error.
 */
export class CliRejectedError extends CliError {
  readonly exitCode = EXIT_CODES.rejected;
}

/** A check found a problem. The details have already been printed. */
export class CheckFailedError extends CliError {
  readonly exitCode = EXIT_CODES.degraded;
}

/** True if a retry may succeed, for example after a leader change or a timeout. */
export const isTransientError = (error: unknown): boolean =>
  error instanceof MetadError ? error.toBody().error.retryable : error instanceof CliTimeoutError;

/** True if the broker, a node or the store of a backup cannot be used at the moment. */
export const isUnavailable = (error: unknown): boolean =>
  error instanceof CannotConnect ||
  error instanceof NoRespondersError ||
  error instanceof IncompleteVerification ||
  isTransientError(error);

/**
 * True if the error is a permanent rejection of this request, so a retry would fail in the same
 * way.
 */
export function isPermanentRejection(error: unknown): error is MetadError {
  if (!(error instanceof MetadError)) return false;
  if (error.code === 'UNAUTHENTICATED' || error.code === 'FORBIDDEN') return false;
  return error.status < 500 || error.code === 'DEADLINE_EXCEEDED';
}

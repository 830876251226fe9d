import { MetadError } from '@metad/contract';

/** Exit codes of metactl. Scripts depend on them, so they must not change. */
export const EXIT = {
  done: 0,
  usage: 1,
  cannotConnect: 2,
  notAllowed: 3,
  rejected: 4,
  serverFault: 5,
  outcomeUnknown: 6,
  degraded: 7,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** Base class of errors that determine the exit code of metactl. */
export abstract class CliError extends Error {
  abstract readonly exitCode: ExitCode;
}

/** The command line or its input is invalid. The message explains how to correct it. */
export class UsageError extends CliError {
  readonly exitCode = EXIT.usage;
}

/** The broker is unreachable or rejected the connection. No request was sent. */
export class CannotConnect extends CliError {
  readonly exitCode = EXIT.cannotConnect;
}

/**
 * The request was not delivered, usually because NATS reported that the subject has no subscriber.
 */
export class NobodyAnswers extends CliError {
  readonly exitCode = EXIT.cannotConnect;
}

/** The broker's permissions forbid this subject. */
export class NotPermitted extends CliError {
  readonly exitCode = EXIT.notAllowed;
}

/** The request timed out, so the operation may or may not have taken effect. */
export class NoAnswer extends CliError {
  readonly exitCode = EXIT.serverFault;
}

/** A command may or may not have taken effect. */
export class OutcomeUnknown extends CliError {
  readonly exitCode = EXIT.outcomeUnknown;
}

/** The input was rejected. For a declaration file, the message gives the location of each error. */
export class Refused extends CliError {
  readonly exitCode = EXIT.rejected;
}

/** A check found a problem. The details have already been printed. */
export class Degraded extends CliError {
  readonly exitCode = EXIT.degraded;
}

/** True if a retry may succeed, for example after a leader change or a timeout. */
export const isPassing = (error: unknown): boolean =>
  error instanceof MetadError ? error.toBody().error.retryable : error instanceof NoAnswer;

/**
 * True if the error is a permanent rejection of this request, so a retry would fail in the same
 * way.
 */
export function isFinal(error: unknown): error is MetadError {
  if (!(error instanceof MetadError)) return false;
  if (error.code === 'UNAUTHENTICATED' || error.code === 'FORBIDDEN') return false;
  return error.status < 500 || error.code === 'DEADLINE_EXCEEDED';
}

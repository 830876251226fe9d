import { DirectoryError, LockedError, UnknownLogFormat } from '@metad/raft';
import { UsageError } from '@metad/terminal/errors.js';

/**
 * Converts an error about an unusable or locked data directory into a `UsageError`. Returns other
 * errors unchanged.
 */
export function directoryErrorToUsageError(fault: unknown): unknown {
  const isTheirs = [DirectoryError, LockedError, UnknownLogFormat].some(
    (kind) => fault instanceof kind,
  );
  return isTheirs ? new UsageError((fault as Error).message, { cause: fault }) : fault;
}

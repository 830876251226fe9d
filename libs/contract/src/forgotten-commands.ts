// A partition recognizes a late retry only if the command's id is a UUIDv7. A client that derives its
// ids asks with a dry run whether the partition still remembers everything since the first attempt.
import { MetadError } from './errors.js';

const MEMORY_PROBE_SUFFIX = '-7fff-bfff-ffffffffffff';

/**
 * Returns the highest UUIDv7 of a millisecond. A dry run with this id is answered with
 * `command-id-forgotten` if the partition may have evicted any command of the namespace since then.
 */
export function memoryProbeId(sinceMs: number): string {
  const time = Math.max(0, Math.floor(sinceMs)).toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}${MEMORY_PROBE_SUFFIX}`;
}

export const isMemoryProbeId = (commandId: string): boolean =>
  commandId.endsWith(MEMORY_PROBE_SUFFIX);

/** Returns true if the outcome is unknown for good, so that a retry would get the same answer. */
export const isForgottenCommandError = (error: unknown): boolean =>
  error instanceof MetadError && error.details['rule'] === 'command-id-forgotten';

import { spawnSync } from 'node:child_process';

/** The operations during which V8 compiles the path. They are not counted. */
export const WARM_UP_OPERATIONS = 20_000;

export const MEASURED_OPERATIONS = 20_000;

export const PREPARED_OPERATIONS = WARM_UP_OPERATIONS + MEASURED_OPERATIONS;

/**
 * Makes Cachegrind print its count before and after the measured operations. It prints a count only
 * when a process exits. A forked process inherits the count, and exits if it cannot execute its program.
 */
export function reportProgress(executed: number): void {
  if (executed === WARM_UP_OPERATIONS || executed === PREPARED_OPERATIONS) spawnSync('/dev/null');
}

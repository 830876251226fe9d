/** The flags of the commands that run unattended: backups and verifications. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isUnavailable } from '@metad/terminal/errors.js';
import { booleanFlag, integerFlag, timeSpanFlag, type FlagValues } from '../flags.js';
import type { SubcommandAction } from '../action.js';
import { Printer } from '../output/printer.js';

const defaultPauseMs = 60_000;

export const QUIET_FLAG = booleanFlag('print no progress');

export const RETRY_FLAGS = {
  retries: integerFlag(
    '<n>',
    'repeat the command up to this many times if it cannot finish, but never after it has found a difference or damage (default: 0)',
    0,
    100,
  ),
  retryPause: timeSpanFlag('ms', 'pause before each retry (default: 1m)', 0, 86_400_000),
};

/**
 * Repeats an action that has `RETRY_FLAGS` while it throws because something is unavailable. The
 * action receives the number of remaining retries as `retries`.
 *
 * A service manager cannot do this by exit code. A verification that finds a difference on one node
 * and fails on another exits with code 5, and `check digest` exits with code 7 if a node is silent.
 */
export const withRetries = (action: SubcommandAction): SubcommandAction => ({
  ...action,
  async run(args, values: FlagValues<typeof RETRY_FLAGS>) {
    const { retries = 0, retryPause = defaultPauseMs } = values;
    for (let retry = 1; retry <= retries; retry += 1) {
      try {
        return await action.run(args, { ...values, retries: retries - retry + 1 });
      } catch (error) {
        if (!isUnavailable(error)) throw error;
        const next = `retry ${retry} of ${retries} in ${retryPause / 1_000} s`;
        new Printer().note(`warning: ${(error as Error).message}; ${next}`);
      }
      await sleep(retryPause);
    }
    return action.run(args, { ...values, retries: 0 });
  },
});

import { spawnSync } from 'node:child_process';

let isSupported: boolean | null = null;

/**
 * Wraps a command so that its process receives `signal` when its parent dies for any reason.
 * `setpriv` from util-linux sets the parent-death signal and then executes the command, so the
 * process id is unchanged. If `setpriv` is unavailable, the command is returned as is.
 */
export function withParentDeathSignal(
  signal: 'INT' | 'TERM',
  command: readonly string[],
): string[] {
  isSupported ??=
    process.platform === 'linux' &&
    spawnSync('setpriv', ['--pdeathsig', 'INT', 'true'], { stdio: 'ignore' }).status === 0;
  return isSupported ? ['setpriv', '--pdeathsig', signal, '--', ...command] : [...command];
}

import { spawnSync } from 'node:child_process';

/** Returns whether `program --version` succeeds, optionally as another user. */
export const canRunProgram = (
  program: string,
  user: { uid?: number; gid?: number } = {},
): boolean => spawnSync(program, ['--version'], { ...user, stdio: 'ignore' }).status === 0;

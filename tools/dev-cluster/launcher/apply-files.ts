/**
 * Implements `--apply` by running `metactl apply`. It is a separate process, because the package
 * `@metad/server` has the launcher without metactl.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { canRunProgram } from '../process/can-run-program.js';
import { withParentDeathSignal } from '../process/death-signal.js';
import { displayPath } from './terminal.js';

const ownMetactl = fileURLToPath(new URL('../../../libs/metactl/src/main.js', import.meta.url));

const metactlCommand = (): string[] =>
  existsSync(ownMetactl) ? [process.execPath, ownMetactl] : ['metactl'];

const shown = (path: string): string => displayPath(path) || '.';

/** Throws if a path cannot be read or metactl is missing. The contents need a cluster to be checked. */
export function checkFilesToApply(paths: readonly string[]): void {
  for (const path of paths) {
    try {
      accessSync(path, constants.R_OK);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const reason = code === 'ENOENT' ? 'there is no such file or folder' : message;
      throw new Error(`--apply ${shown(path)}: ${reason}`, { cause: error });
    }
  }
  if (paths.length > 0 && !existsSync(ownMetactl) && !canRunProgram('metactl'))
    throw new Error('--apply needs metactl on the PATH; install the package metactl');
}

/**
 * Applies all paths together, so that a record may precede the declaration of its kind. Existing records
 * stay, because a start must neither undo the commands of the last run nor fail where rules forbid that.
 */
export async function applyFiles(
  paths: readonly string[],
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
  onNotice: (text: string) => void,
): Promise<void> {
  signal.throwIfAborted();
  const names = paths.map(shown).join(', ');
  onNotice(`applying ${names} …`);
  // The argument "-" would mean standard input.
  const flags = paths.map((path) => `--file=${shown(path).replace(/^-/, './-')}`);
  const command = [...metactlCommand(), 'apply', '--keep-existing', ...flags];
  const [file = '', ...args] = withParentDeathSignal('TERM', command);
  const child = spawn(file, args, { env, stdio: ['ignore', 'pipe', 'inherit'] });
  signal.addEventListener('abort', () => child.kill('SIGKILL'));
  createInterface(child.stdout).on('line', (line) => onNotice(`  ${line}`));
  await once(child, 'close');
  if (child.exitCode === 0) return;
  const cause = child.signalCode === null ? 'for the reason above' : `with ${child.signalCode}`;
  throw new Error(`cannot apply ${names}: metactl apply failed ${cause}`);
}

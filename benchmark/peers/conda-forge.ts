import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdir, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { programCache } from '../../tools/dev-cluster/index.js';
import { runs } from '../../tools/dev-cluster/process/runs.js';

/** How programs come from conda-forge. */
interface CondaForge {
  /** Programs that install from there; the first that runs is taken. */
  readonly installers: readonly string[];
  /** Where they install, once for all. */
  readonly cache: string;
}

const installMsMax = 600_000;

export function usualCondaForge(): CondaForge {
  return { installers: ['micromamba', 'mamba', 'conda'], cache: programCache() };
}

/** Where the programs of this package are, or would be. */
export const binOf = ({ cache }: CondaForge, name: string): string => join(cache, name, 'bin');

/**
 * Installs a package and keeps it. False where nobody can; rejects when it fails. Each process
 * installs into a folder of its own, as what is installed cannot be moved; the first to end names
 * its folder, and the others remove theirs.
 */
export async function installed(
  { installers, cache }: CondaForge,
  name: string,
  version: number,
): Promise<boolean> {
  const installer = installers.find((one) => runs(one));
  if (installer === undefined) return false;
  const kept = join(cache, name);
  process.stderr.write(`metad: installing ${name} from conda-forge into ${kept} (once) …\n`);
  const folder = `${kept}-${randomUUID()}`;
  const source = ['-c', 'conda-forge', '--override-channels', `${name}=${version}`];
  try {
    await mkdir(dirname(kept), { recursive: true });
    await promisify(execFile)(installer, ['create', '-y', '-q', '-p', folder, ...source], {
      timeout: installMsMax,
    });
    await symlink(folder, kept);
  } catch (error) {
    await rm(folder, { recursive: true, force: true });
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
  return true;
}

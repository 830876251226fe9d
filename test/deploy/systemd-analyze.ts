import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';

const programs = join(import.meta.dirname, '../../src/cli/bin');

/**
 * Runs `systemd-analyze verify` on every service and timer below a folder, in a root directory that
 * has the system's units, a shell, and metad's programs in `bin`. Throws on any output, because
 * systemd only warns of an unknown key or an invalid value. Returns the names of the units.
 */
export function verifyUnits(folder: string, bin = '/opt/metad/node_modules/.bin'): string[] {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /\.(service|timer)$/.test(file),
  );
  if (files.length === 0) throw new Error(`${folder} has no units`);
  const root = mkdtempSync(join(tmpdir(), 'metad-units-'));
  try {
    cpSync('/lib/systemd/system', join(root, 'usr/lib/systemd/system'), {
      recursive: true,
      verbatimSymlinks: true,
    });
    cpSync(realpathSync('/bin/sh'), join(root, 'bin/sh'));
    for (const name of ['metad', 'metactl'])
      cpSync(join(programs, `${name}.mjs`), join(root, bin, name));
    for (const file of files)
      cpSync(join(folder, file), join(root, 'etc/systemd/system', basename(file)));
    const units = [...new Set(files.map((file) => basename(file)))];
    const args = ['verify', `--root=${root}`, '--man=no', ...units];
    const { status, stdout, stderr, error } = spawnSync('systemd-analyze', args, {
      encoding: 'utf8',
    });
    if (error) throw error;
    if (status !== 0 || stdout + stderr !== '')
      throw new Error(`systemd-analyze verify:\n${stdout}${stderr}`);
    return units;
  } finally {
    rmSync(root, { recursive: true });
  }
}

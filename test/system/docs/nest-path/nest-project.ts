import { chmodSync, mkdirSync, mkdtempSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, join } from 'node:path';
import { repository, runIn, tarballOf } from '../../../fixtures/packages.js';
import type { Step } from './page-steps.js';

/** The folder in which the installation page has a clone. */
const CLONE = '/path/to/metad';

/** Returns a new folder that PostgreSQL's unprivileged user can enter. */
export function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'metad-nest-path-'));
  chmodSync(folder, 0o711);
  return folder;
}

/** Runs the commands of the installation page in `folder`, and returns the folder of the project. */
export async function installProject(folder: string, steps: readonly Step[]): Promise<string> {
  const packages = join(folder, 'clone/dist/packages');
  const bin = join(folder, 'bin');
  for (const path of [packages, bin]) mkdirSync(path, { recursive: true });
  for (const name of ['client', 'server', 'metactl'] as const) {
    const tarball = await tarballOf(name);
    symlinkSync(tarball, join(packages, basename(tarball)));
  }
  symlinkSync(join(repository, 'node_modules/.bin/nest'), join(bin, 'nest'));
  const commands = steps.flatMap((step) => (step.type === 'run' ? [step.command] : []));
  const script = [...commands, 'pwd'].join('\n').replaceAll(CLONE, join(folder, 'clone'));
  const output = runIn(folder, 'bash', ['-ec', script], {
    PATH: [bin, process.env['PATH']].join(delimiter),
    npm_config_loglevel: 'error',
    npm_config_prefer_offline: 'true',
    npm_config_ignore_scripts: 'true',
    npm_config_audit: 'false',
    npm_config_fund: 'false',
  });
  return output.trimEnd().split('\n').at(-1);
}

/** Copies an installed project into `folder`. Its packages are hard links. */
export function copyProject(project: string, folder: string): void {
  runIn(project, 'sh', ['-c', 'tar -c --exclude=./node_modules . | tar -xC "$0"', folder]);
  runIn(project, 'cp', ['-al', 'node_modules', folder]);
  chmodSync(folder, 0o711);
}

/**
 * `npm run packages` builds all publishable packages in `dist/packages`.
 *
 *     node tools/packages/main.mjs [--into <folder>] [server] [client] [metactl] [chart]
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { withLock } from '../../src/cli/bin/prepare.mjs';
import { buildMetactlPackage } from './metactl.mjs';
import { about, releaseNotes, repository } from './package.mjs';
import { buildServerPackage } from './server.mjs';

const { values, positionals } = parseArgs({
  options: { into: { type: 'string', default: join(repository, 'dist/packages') } },
  allowPositionals: true,
});
const into = resolve(values.into);

/**
 * Runs `npm pack` on a folder and returns the archive's file name. Callers pass `--ignore-scripts`
 * in `flags` if the package's scripts have already run or work only inside this repository.
 */
function pack(folder, target = into, ...flags) {
  const args = ['pack', folder, '--silent', '--pack-destination', target, ...flags];
  return execFileSync('npm', args, { cwd: repository, encoding: 'utf8' }).trim();
}

/**
 * Builder for each package. It assembles the package in a folder and returns the name of the
 * archive.
 */
const MAKERS = {
  async server(folder) {
    buildServerPackage(folder);
    return pack(folder, into, '--ignore-scripts');
  },
  /**
   * Builds the client package. `npm pack` compiles the client through the package's own scripts.
   * The archive is then repacked to add the repository's licence file.
   */
  async client(folder) {
    mkdirSync(folder, { recursive: true });
    const source = join(repository, 'libs/client');
    const made = withLock(source, () => pack(source, folder));
    unpack(join(folder, made), folder);
    rmSync(join(folder, made));
    copyFileSync(join(repository, 'LICENSE'), join(folder, 'LICENSE'));
    return pack(folder, into, '--ignore-scripts');
  },
  async metactl(folder) {
    await buildMetactlPackage(folder);
    return pack(folder, into, '--ignore-scripts');
  },
  /** Builds the same archive as `helm package`, because helm may not be installed. */
  async chart(folder) {
    cpSync(join(repository, 'deploy/helm/metad'), folder, { recursive: true, dereference: true });
    copyFileSync(join(repository, 'LICENSE'), join(folder, 'LICENSE'));
    copyFileSync(join(repository, 'deploy/kubernetes/README.md'), join(folder, 'README.md'));
    const file = `metad-${about.version}.tgz`;
    const renamed = ['--transform', 's,^chart,metad,'];
    execFileSync('tar', ['-czf', join(into, file), ...renamed, '-C', into, 'chart']);
    return file;
  },
};

const unpack = (file, target) =>
  execFileSync('tar', ['-xzf', file, '-C', target, '--strip-components=1']);

const wanted = positionals.length > 0 ? positionals : Object.keys(MAKERS);
const unknown = wanted.filter((name) => !(name in MAKERS));
if (unknown.length > 0)
  throw new Error(`unknown package ${unknown}; expected one of ${Object.keys(MAKERS)}`);

mkdirSync(into, { recursive: true });
const sums = [];
for (const name of wanted) {
  rmSync(join(into, name), { recursive: true, force: true });
  const file = await MAKERS[name](join(into, name));
  const bytes = readFileSync(join(into, file));
  sums.push(`${createHash('sha256').update(bytes).digest('hex')}  ${file}\n`);
  console.log(`${join(into, file)}  ${Math.ceil(bytes.length / 1024)} KiB`);
}
writeFileSync(join(into, 'SHA256SUMS'), sums.join(''));
writeFileSync(join(into, 'NOTES.md'), releaseNotes().text);

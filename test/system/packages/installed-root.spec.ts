// @covers package.json
/** The root package, installed from a git URL and from `npm pack` as a user would install it. */
import { execFile } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { patienceFor } from '../../fixtures/eventually.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { isFullRun } from '../../fixtures/share.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const scratch = mkdtempSync(join(tmpdir(), 'metad-installed-root-'));
const installTimeoutMs = patienceFor(10);

/** The PATH without the repository's own tools. */
const PATH = (process.env['PATH'] ?? '')
  .split(delimiter)
  .filter((folder) => !folder.startsWith(repository))
  .join(delimiter);

async function run(cwd: string, program: string, args: string[], env = process.env) {
  const options = { cwd, env: { ...env, PATH }, timeout: installTimeoutMs };
  return (await promisify(execFile)(program, args, options)).stdout;
}

const npm = (cwd: string, ...args: string[]) =>
  run(cwd, 'npm', [...args, '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error']);

/** Commits the working tree, uncommitted changes included, to a new repository. */
async function gitUrlOfWorkingTree() {
  const gitDir = join(scratch, 'metad.git');
  await run(scratch, 'git', ['init', '--quiet', '--bare', gitDir]);
  const git = (...args: string[]) =>
    run(repository, 'git', ['--git-dir', gitDir, '--work-tree', repository, ...args]);
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  await git('add', '--all');
  await git(
    ...author,
    'commit',
    '--quiet',
    '--no-gpg-sign',
    '--no-verify',
    '--message',
    'Snapshot',
  );
  return `git+${pathToFileURL(gitDir).href}`;
}

const filesIn = (folder: string) => readdirSync(folder, { recursive: true }).map(String).sort();

const modificationTimes = (folder: string) =>
  ['.', ...filesIn(folder)].map((path) => `${path} ${lstatSync(join(folder, path)).mtimeMs}`);

let gitUrl: string;
beforeAll(async () => {
  gitUrl = await gitUrlOfWorkingTree();
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

// Each installation from git installs and builds a clone. The global one takes every step that the
// local one takes, and the tarball has the local layout.
const LOCAL_FROM_GIT = {
  method: 'npm install <git URL>',
  isGlobal: false,
  install: (folder: string) => npm(folder, 'install', gitUrl),
};

describe.each([
  ...(isFullRun ? [LOCAL_FROM_GIT] : []),
  {
    method: 'npm install --global <git URL>',
    isGlobal: true,
    install: (folder: string) => npm(folder, 'install', '--global', '--prefix', folder, gitUrl),
  },
  {
    method: 'npm pack and npm install <tarball>',
    isGlobal: false,
    install: async (folder: string) => {
      const [{ filename }] = JSON.parse(
        await npm(
          repository,
          'pack',
          '--json',
          '--foreground-scripts=false',
          '--pack-destination',
          scratch,
        ),
      ) as [{ filename: string }];
      return npm(folder, 'install', '--ignore-scripts', join(scratch, filename));
    },
  },
])('$method', ({ isGlobal, install }) => {
  const folder = mkdtempSync(join(scratch, 'user-'));
  const project = isGlobal ? join(folder, 'lib') : folder;
  const modules = join(project, 'node_modules');
  const bin = isGlobal ? join(folder, 'bin') : join(modules, '.bin');
  const installed = join(modules, 'metad');

  beforeAll(async () => {
    mkdirSync(project, { recursive: true });
    // Without a package.json, npm would install into a parent folder that has one.
    if (!isGlobal) writeFileSync(join(folder, 'package.json'), '{}');
    await install(folder);
  }, installTimeoutMs);

  it('runs a cluster and metactl without writing into node_modules', async () => {
    const before = modificationTimes(modules);
    const port = String(await testPort());
    const env = { HOME: process.env['HOME'], PATH, DATABASE_URL: '' };
    const flags = ['--nodes', '1', '--partitions', '2', '--http-port', '0', '--nats-port', port];
    const args = ['start', ...flags, '--data', join(folder, 'data')];
    const cluster = new ProcessUnderTest(join(bin, 'metad'), args, env);
    try {
      await cluster.says(/metad ready/);
      const target = { ...env, NATS_URL: `nats://127.0.0.1:${port}`, METAD_NAMESPACE: 'prod' };
      const metactl = (...words: string[]) => run(folder, join(bin, 'metactl'), words, target);
      const fields = ['tenantId=acme', 'resourceId=db-1', 'node=node-a'];
      expect(await metactl('cmd', 'AssignResource', '--set', ...fields)).toMatch(/^applied: /);
      const record: unknown = JSON.parse(
        await metactl('get', 'resource', 'acme/db-1', '-o', 'json'),
      );
      expect(record).toMatchObject({ item: { data: { node: 'node-a' } } });
    } finally {
      await cluster.stop();
    }
    expect(modificationTimes(modules)).toEqual(before);
  });

  it('can be imported as the server library, and has its types', async () => {
    const program = `
      import { serve } from 'metad';
      import { scenarioOf } from 'metad/testing';
      import { MetadError } from 'metad/dist/libs/client/src/index.js';
      console.log(typeof serve, typeof scenarioOf, typeof MetadError);`;
    const output = await run(project, process.execPath, ['--input-type=module', '--eval', program]);
    expect(output).toBe('function function function\n');
    expect(readFileSync(join(installed, 'dist/src/index.d.ts'), 'utf8')).toContain('ServeOptions');
    expect(existsSync(join(installed, 'dist/src/testing/index.d.ts'))).toBe(true);
  });

  it('ships no tests, benchmarks, internal testing kits or build tools', () => {
    const paths = filesIn(installed).filter((path) => !path.startsWith('node_modules'));
    const unwanted = /\.spec\.|(^|\/)(test|benchmark|packages)$|(?<!\.d)\.tsx?$/;
    expect(paths.filter((path) => unwanted.test(path))).toEqual([]);
    expect(paths.filter((path) => path.endsWith('/testing'))).toEqual([
      'dist/libs/eventsourcing/src/testing',
      'dist/src/testing',
    ]);
    const tools = /(^|node_modules\/)(typescript|jest|esbuild|@swc|@nestjs\/cli)$/;
    expect(filesIn(modules).filter((path) => tools.test(path))).toEqual([]);
  });

  it('contains every file that its modules and declarations import', () => {
    const dist = join(installed, 'dist');
    const sources = filesIn(dist).filter(
      (path) => /\.(js|d\.ts)$/.test(path) && !path.includes('bundled/'),
    );
    const imported = sources.flatMap((path) => {
      const text = readFileSync(join(dist, path), 'utf8');
      const extension = path.endsWith('.d.ts') ? '.d.ts' : '.js';
      return [...text.matchAll(/(?:from |import\(?\s?)['"](\.[^'"]*)\.js['"]/g)].map(
        ([, name = '']) => join(dirname(path), `${name}${extension}`),
      );
    });
    expect(imported).toContain('src/serve.js');
    expect(imported.filter((path) => !existsSync(join(dist, path)))).toEqual([]);
  });
});

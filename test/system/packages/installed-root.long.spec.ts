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
import { expectInitWritesScripts } from '../../fixtures/cli/installed-init.js';
import { patienceFor } from '../../fixtures/eventually.js';
import { installFromCondaForge } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { isFullRun } from '../../fixtures/share.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const scratch = mkdtempSync(join(tmpdir(), 'metad-installed-root-'));
const installTimeoutMs = patienceFor(10);

/** The PATH without the repository's own tools. */
const OUTER_PATH = (process.env['PATH'] ?? '')
  .split(delimiter)
  .filter((folder) => !folder.startsWith(repository))
  .join(delimiter);

const OUTER_ENV = { ...process.env, PATH: OUTER_PATH };

async function run(cwd: string, program: string, args: string[], env: object = OUTER_ENV) {
  const options = { cwd, env, timeout: installTimeoutMs };
  return (await promisify(execFile)(program, args, options)).stdout;
}

const NPM_FLAGS = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error'];
const npm = (cwd: string, ...args: string[]) => run(cwd, 'npm', [...args, ...NPM_FLAGS]);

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

/** Returns the arguments of the first command of the installation page, with the test's URL. */
function documentedArguments(): string[] {
  const page = readFileSync(join(repository, 'docs/install.md'), 'utf8');
  const [, words] = /^ {4}npm (install .*)$/m.exec(page);
  return words.split(' ').map((word) => (word.startsWith('git+') ? gitUrl : word));
}

/** Returns the path of a new tarball of the working tree. */
async function pack(): Promise<string> {
  const flags = ['--json', '--foreground-scripts=false', '--pack-destination', scratch];
  const [{ filename }] = JSON.parse(await npm(repository, 'pack', ...flags));
  return join(scratch, filename);
}

let tarball: Promise<string> | undefined;
const tarballArguments = async () => ['install', '--ignore-scripts', await (tarball ??= pack())];

/** An installation with another Node and npm. That Node then also runs the cluster. */
function installationWith(
  node: string,
  npmMajor: number,
  method: string,
  getArguments: () => string[] | Promise<string[]>,
) {
  const tools = join(scratch, `node-${node}`);
  const PATH = [join(tools, 'node_modules/.bin'), join(tools, 'bin'), OUTER_PATH].join(delimiter);
  // The variables of the npm that runs the tests would configure this one too.
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('npm_'));
  const env = { ...Object.fromEntries(inherited), PATH };
  const hasWantedNpm = async () =>
    (await run(scratch, 'npm', ['--version'], env)).startsWith(`${npmMajor}.`);
  return {
    method: `${method} with npm ${npmMajor} on Node ${node}`,
    isGlobal: false,
    PATH,
    install: async (folder: string) => {
      await installFromCondaForge(tools, `nodejs=${node}`);
      if (!(await hasWantedNpm())) await npm(tools, 'install', '--prefix', '.', `npm@${npmMajor}`);
      expect(await hasWantedNpm()).toBe(true);
      return run(folder, 'npm', [...(await getArguments()), ...NPM_FLAGS], env);
    },
  };
}

const WITH_OTHER_VERSIONS = [
  installationWith('24', 12, 'the documented command', documentedArguments),
  installationWith('20.19', 10, 'the documented command', documentedArguments),
  // This Node is older than `engines` allows. It cannot build metad, because it cannot `require` an
  // ES module, but the tarballs of earlier releases ran on it.
  installationWith('20.17', 10, 'npm install <tarball>', tarballArguments),
];

// Each installation from git installs and builds a clone. The global one takes every step that a
// local one takes, and the tarball has the local layout.
describe.each([
  ...(isFullRun ? WITH_OTHER_VERSIONS : []),
  {
    method: 'npm install --global <git URL>',
    isGlobal: true,
    PATH: OUTER_PATH,
    install: (folder: string) =>
      npm(folder, ...documentedArguments(), '--global', '--prefix', folder),
  },
  {
    method: 'npm pack and npm install <tarball>',
    isGlobal: false,
    PATH: OUTER_PATH,
    install: async (folder: string) => npm(folder, ...(await tarballArguments())),
  },
])('$method', ({ isGlobal, PATH, install }) => {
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

  it('writes the scripts of a set-up', () => {
    expectInitWritesScripts(join(bin, 'metad'), { PATH });
  });

  it('can be imported as the server library, and has its types', async () => {
    const program = `
      import { serve } from 'metad';
      import { scenarioOf } from 'metad/testing';
      import { MetadError } from 'metad/dist/libs/client/src/index.js';
      console.log(typeof serve, typeof scenarioOf, typeof MetadError);`;
    const output = await run(project, 'node', ['--input-type=module', '--eval', program], { PATH });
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

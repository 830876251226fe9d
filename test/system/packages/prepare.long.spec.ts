import { spawn, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { patienceMs } from '../../fixtures/eventually.js';

// These tests use a minimal project with a fake npm and a fake compiler that record their calls.

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const bin = join(repository, 'src/cli/bin');
let root: string;

function put(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

const calls = (): string[] => {
  const file = join(root, 'calls');
  return existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : [];
};

/** Runs prepare.mjs; `failing` is the npm command that fails. */
function prepare(failing = ''): { status: number | null; said: string } {
  const env = { ...process.env, npm_execpath: join(root, 'npm.cjs'), FAILING: failing };
  const result = spawnSync(process.execPath, [join(root, 'src/cli/bin/prepare.mjs')], {
    cwd: tmpdir(),
    env,
    encoding: 'utf8',
  });
  return { status: result.status, said: result.stdout + result.stderr };
}

/** Runs a script of the fake project with the fake npm. */
function runScript(path: string, args: string[] = [], variables = {}) {
  const env = { ...process.env, npm_execpath: join(root, 'npm.cjs'), FAILING: '', ...variables };
  return spawnSync(process.execPath, [join(root, path), ...args], { env, encoding: 'utf8' });
}

const NPM = `
const { appendFileSync, mkdirSync, writeFileSync } = require('node:fs');
appendFileSync('calls', 'npm ' + process.argv[2] + '\\n');
if (process.env.FAILING.split(',').includes(process.argv[2])) process.exit(1);
const put = (path, text) => {
  mkdirSync(path.replace(/[^/]*$/, ''), { recursive: true });
  writeFileSync(path, text);
};
put('node_modules/needed/package.json', '{"version":"1.2.0"}');
put('node_modules/@nestjs/cli/package.json', '{"version":"1.0.0"}');
put('node_modules/@nestjs/cli/bin/nest.js', \`
const { appendFileSync, mkdirSync } = require('node:fs');
appendFileSync('calls', 'build\\\\n');
mkdirSync('dist', { recursive: true });
\`);
// Like npm, run the prepare script after installing.
const script = ['tools/packages/lifecycle.mjs', 'prepare'];
require('node:child_process').execFileSync(process.execPath, script, { timeout: ${patienceMs} });`;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'metad-prepare-'));
  cpSync(bin, join(root, 'src/cli/bin'), { recursive: true });
  for (const file of ['tools/packages/lifecycle.mjs', 'tools/packages/package.mjs']) {
    cpSync(join(repository, file), join(root, file));
  }
  put('npm.cjs', NPM);
  put('nest-cli.json', '{}');
  put('tools/packages/bundle.mjs', '');
  put('package.json', '{"dependencies":{"needed":"^1"},"devDependencies":{"@nestjs/cli":"1"}}');
  const packages = {
    'node_modules/needed': { version: '1.2.0' },
    'node_modules/@nestjs/cli': { version: '1.0.0' },
  };
  put('package-lock.json', JSON.stringify({ packages }));
  put('libs/a/b.ts', 'export {};');
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

describe('prepare', () => {
  it('installs and builds on a fresh clone, and does nothing the second time', () => {
    expect(prepare().status).toBe(0);
    expect(calls()).toEqual(['npm ci', 'build']);
    expect(prepare()).toEqual({ status: 0, said: '' });
    expect(calls()).toEqual(['npm ci', 'build']);
  });

  it('installs again when a package is missing or another version is locked', () => {
    prepare();
    rmSync(join(root, 'node_modules/needed'), { recursive: true });
    prepare();
    put('node_modules/needed/package.json', '{"version":"1.1.0"}');
    prepare();
    expect(calls()).toEqual(['npm ci', 'build', 'npm ci', 'npm ci']);
  });

  it('builds again when a source is changed, added or removed', () => {
    prepare();
    utimesSync(join(root, 'libs/a/b.ts'), 1, 1);
    prepare();
    put('libs/a/c.ts', 'export {};');
    prepare();
    rmSync(join(root, 'libs/a/c.ts'));
    prepare();
    expect(calls()).toEqual(['npm ci', 'build', 'build', 'build', 'build']);
  });

  it('falls back to npm install, and says so when that fails too', () => {
    expect(prepare('ci,install')).toMatchObject({
      status: 1,
      said: expect.stringMatching(/failed to install the dependencies/),
    });
    expect(prepare('ci').status).toBe(0);
    expect(calls()).toEqual(['npm ci', 'npm install', 'npm ci', 'npm install', 'build']);
  });

  it('installs and builds only once when several processes run concurrently', async () => {
    const program = join(root, 'src/cli/bin/prepare.mjs');
    const env = { ...process.env, npm_execpath: join(root, 'npm.cjs'), FAILING: '' };
    const ends = [0, 1, 2].map(() => {
      const child = spawn(process.execPath, [program], { env, stdio: 'ignore' });
      return new Promise((resolve) => child.once('exit', resolve));
    });
    expect(await Promise.all(ends)).toEqual([0, 0, 0]);
    expect(calls()).toEqual(['npm ci', 'build']);
  });

  it('does not install when node_modules is a symbolic link', () => {
    mkdirSync(join(root, 'elsewhere'));
    symlinkSync(join(root, 'elsewhere'), join(root, 'node_modules'));
    expect(prepare()).toMatchObject({
      status: 1,
      said: expect.stringMatching(/is a symbolic link/),
    });
    expect(calls()).toEqual([]);
  });
});

describe('the prepare script in a checkout', () => {
  const runPrepareScript = (command: string) =>
    runScript('tools/packages/lifecycle.mjs', ['prepare'], { npm_command: command });

  it('builds after npm ci, so that the next command has nothing to do', () => {
    prepare();
    rmSync(join(root, 'dist'), { recursive: true });
    expect(runPrepareScript('ci').status).toBe(0);
    expect(calls()).toEqual(['npm ci', 'build', 'build']);
    expect(prepare()).toEqual({ status: 0, said: '' });
  });

  it('does not install development dependencies that were omitted', () => {
    expect(runPrepareScript('ci').status).toBe(0);
    expect(calls()).toEqual([]);
  });

  it('does not rebuild for npx', () => {
    prepare();
    put('libs/a/c.ts', 'export {};');
    expect(runPrepareScript('exec').status).toBe(0);
    expect(calls()).toEqual(['npm ci', 'build']);
  });
});

describe('an installed package without its build', () => {
  it.each([
    ['metad.mjs', ['start']],
    ['metad.mjs', ['serve']],
    ['metactl.mjs', ['version']],
  ])('makes %s %j fail with the cause, without installing or building', (program, args) => {
    rmSync(join(root, 'nest-cli.json'));
    expect(runScript(`src/cli/bin/${program}`, args)).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/has no build[^]*--ignore-scripts/),
    });
    expect(calls()).toEqual([]);
  });
});

describe('nest build', () => {
  it('removes the output of a source that no longer exists', () => {
    for (const file of [
      'package.json',
      'nest-cli.json',
      'tsconfig.json',
      'tsconfig.build.json',
      '.swcrc',
    ]) {
      cpSync(join(repository, file), join(root, file));
    }
    symlinkSync(join(repository, 'node_modules'), join(root, 'node_modules'));
    const { compilerOptions } = JSON.parse(readFileSync(join(root, 'nest-cli.json'), 'utf8')) as {
      compilerOptions: { builder: { options: { filenames: string[] } } };
    };
    for (const folder of compilerOptions.builder.options.filenames) {
      mkdirSync(join(root, folder), { recursive: true });
    }
    put('dist/libs/a/moved.js', 'export {};');

    const nest = join(root, 'node_modules/@nestjs/cli/bin/nest.js');
    expect(spawnSync(process.execPath, [nest, 'build'], { cwd: root }).status).toBe(0);
    expect(existsSync(join(root, 'dist/libs/a/b.js'))).toBe(true);
    expect(existsSync(join(root, 'dist/libs/a/moved.js'))).toBe(false);
  });
});

describe('metad', () => {
  it.each([
    [['schema', 'print', '--schema', 'records'], /CREATE SCHEMA .*"records"/],
    [['token', '--help'], /^metad token create/],
    [['--version'], /^\d+\.\d+\.\d+\n$/],
    [[], /metad serve/],
  ])('understands %j', (args, out) => {
    const run = spawnSync(process.execPath, [join(bin, 'metad.mjs'), ...args], {
      encoding: 'utf8',
    });
    expect(run).toMatchObject({ status: 0, stdout: expect.stringMatching(out) });
  });
});

/**
 * Installs dependencies and builds the project if necessary, so that one command is enough on a
 * machine that has only Node.js. This script runs before anything is installed, so it is plain
 * JavaScript without dependencies. It returns quickly if the build is up to date.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, lstatSync, readFileSync, readdirSync, readlinkSync } from 'node:fs';
import { rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const SOURCES = [
  'src',
  'libs',
  'migrations',
  'tools',
  'benchmark',
  'examples/control-plane/src',
  'test/cluster',
  'test/reference',
];
const SETTINGS = [
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
  'nest-cli.json',
  '.swcrc',
];

/**
 * Environment variable that `prepare()` sets when it runs npm to install dependencies. npm in turn
 * runs the package's `prepare` script, which sees this variable and does nothing. The outer
 * `prepare()` call already holds the lock and builds the project afterwards.
 */
export const NESTED_INSTALL = 'METAD_NESTED_INSTALL';

/** Root directory of the project, resolved relative to this file. */
export const projectRoot = fileURLToPath(new URL('../../..', import.meta.url));

/** Installs and builds the project if necessary. Throws an error that names the failed step. */
export function prepare(root = projectRoot) {
  if (isInstalled(root) && isBuilt(root)) return;
  withLock(root, () => {
    if (!isInstalled(root)) install(root);
    if (isBuilt(root)) return;
    const wanted = fingerprint(root);
    build(root);
    writeFileSync(stampOf(root), wanted);
  });
}

const stampOf = (root) => join(root, 'dist', '.built-from');

function isBuilt(root) {
  const stamp = stampOf(root);
  return existsSync(stamp) && readFileSync(stamp, 'utf8') === fingerprint(root);
}

/** Runs `work` under the lock of a folder, because two concurrent builds would delete each other's files. */
export function withLock(root, work) {
  const name = createHash('sha256').update(root).digest('hex').slice(0, 16);
  const claim = join(tmpdir(), `metad-prepare-${name}`);
  for (let waits = 0; !tryLock(claim); waits += 1) {
    if (waits === 0)
      say(`waiting for another process to install or build (if there is none, remove ${claim})`);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 250);
  }
  try {
    return work();
  } finally {
    rmSync(claim, { force: true });
  }
}

/**
 * Tries to take the lock file. Removes a stale lock whose process has exited, so that the next
 * attempt succeeds.
 */
function tryLock(claim) {
  try {
    symlinkSync(String(process.pid), claim);
    return true;
  } catch (error) {
    if (error.code !== 'EEXIST') throw error;
  }
  try {
    process.kill(Number(readlinkSync(claim)), 0);
  } catch (error) {
    if (error.code === 'ESRCH') rmSync(claim, { force: true });
  }
  return false;
}

/**
 * True if every dependency in package.json is installed in the version that the lock file
 * specifies.
 */
export function isInstalled(root) {
  const wanted = readJson(join(root, 'package.json'));
  const locked = readJson(join(root, 'package-lock.json'))?.packages ?? {};
  const names = Object.keys({ ...wanted.dependencies, ...wanted.devDependencies });
  return names.every((name) => {
    const version = locked[`node_modules/${name}`]?.version;
    const found = readJson(join(root, 'node_modules', name, 'package.json'))?.version;
    return found !== undefined && (version === undefined || found === version);
  });
}

/** Returns a hash that changes whenever a source file is added, removed or modified. */
export function fingerprint(root) {
  const hash = createHash('sha256');
  for (const name of SETTINGS) visit(join(root, name), hash);
  for (const name of SOURCES) visit(join(root, name), hash);
  return hash.digest('hex');
}

/**
 * True if a file or folder counts as a build input. Markdown files, suites, benchmark results and
 * `dist` folders are in the source tree but do not affect the build.
 */
const isSource = (name) => !['results', 'dist'].includes(name) && !/\.(md|spec\.ts)$/.test(name);

function visit(path, hash) {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (!found.isDirectory()) {
    hash.update(`${path}\0${found.size}\0${found.mtimeMs}\n`);
    return;
  }
  for (const name of readdirSync(path).filter(isSource).sort()) visit(join(path, name), hash);
}

function install(root) {
  const modules = lstatSync(join(root, 'node_modules'), { throwIfNoEntry: false });
  if (modules?.isSymbolicLink()) {
    throw new Error(
      'node_modules is a symbolic link and some packages are missing: install them in the directory that it points to',
    );
  }
  say('installing dependencies (once)');
  // Fall back to `npm install` if the local npm version cannot use the lock file.
  const flags = [
    '--include=dev',
    '--include=optional',
    '--no-audit',
    '--no-fund',
    '--loglevel=error',
  ];
  if (npm(root, ['ci', ...flags])) return;
  say('npm ci failed, trying npm install');
  if (!npm(root, ['install', '--no-save', ...flags])) {
    throw new Error('failed to install the dependencies: see the npm output above');
  }
}

function build(root) {
  say('building');
  const nest = join(root, 'node_modules', '@nestjs', 'cli', 'bin', 'nest.js');
  const bundle = join(root, 'tools', 'packages', 'bundle.mjs');
  for (const step of [[nest, 'build'], [bundle]]) {
    const options = { cwd: root, encoding: 'utf8' };
    const { status, stdout, stderr } = spawnSync(process.execPath, step, options);
    if (status !== 0) throw new Error(`the build failed:\n${stdout}${stderr}`);
  }
}

/** Runs the npm that started this process, or else the one on the PATH. Output goes to stderr. */
function npm(root, args) {
  const self = process.env.npm_execpath;
  const isScript = self !== undefined && /\.[cm]?js$/.test(self) && existsSync(self);
  const [command, first] = isScript ? [process.execPath, [self]] : ['npm', []];
  const options = {
    cwd: root,
    env: installEnvironment(),
    stdio: ['ignore', 2, 2],
    shell: process.platform === 'win32',
  };
  return spawnSync(command, [...first, ...args], options).status === 0;
}

/**
 * Returns the environment for installing the checkout's dependencies. npm passes its flags to
 * scripts as environment variables. Flags of an outer command, such as `npm install --global` or
 * `npm pack --dry-run`, are removed so that they do not affect this installation.
 */
function installEnvironment() {
  const outerFlags = /^npm_config_(global|location|dry_run|allow_scripts)$/i;
  const inherited = Object.entries(process.env).filter(([name]) => !outerFlags.test(name));
  return { ...Object.fromEntries(inherited), [NESTED_INSTALL]: '1' };
}

function readJson(path) {
  try {
    return JSON.parse(readFileSync(path, 'utf8'));
  } catch {
    return undefined;
  }
}

function say(what) {
  process.stderr.write(`metad: ${what} …\n`);
}

if (process.argv[1] !== undefined && resolve(process.argv[1]) === fileURLToPath(import.meta.url)) {
  try {
    prepare();
  } catch (error) {
    process.stderr.write(`metad: ${error.message}\n`);
    process.exitCode = 1;
  }
}

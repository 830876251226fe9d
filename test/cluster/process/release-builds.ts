import { execFile, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createFolderOnce, creationMsMax } from './create-folder-once.js';
import { packageRoot } from './metad-node.js';
import { rejectUnknownOptions } from './unknown-options.js';

export interface Release {
  /** The name in the manual, such as `0.2`. */
  readonly name: string;
  /** The full hash of the released commit. */
  readonly commit: string;
  /** The highest supported feature level, or null if the release has another storage format. */
  readonly featureLevel: number | null;
  /** `in-place` if the current code opens the release's data directories as they are. */
  readonly upgrade: 'in-place' | 'migration';
}

/** The root folder and the programs of a built source tree. */
export interface Build {
  readonly root: string;
  /** Path of the script that runs a node. */
  readonly node: string;
  readonly metad: string;
  readonly metactl: string;
  readonly client: string;
}

export interface BuildOptions {
  /** The git repository that contains the commit. The default is this checkout. */
  readonly repository?: string;
  /** The build cache directory. Defaults to `metad/releases` in the user's cache directory. */
  readonly cache?: string;
}

/** The limit for installing and building a release. Use it as the timeout of the Jest hook. */
export const buildTimeoutMs = creationMsMax;

/** All releases, oldest first. */
export const releases = JSON.parse(
  readFileSync(join(packageRoot(), 'test/compatibility/releases.json'), 'utf8'),
) as readonly Release[];

export const inPlaceReleases = releases.filter(({ upgrade }) => upgrade === 'in-place');

export const currentBuild = buildAt(packageRoot());

export function buildAt(root: string): Build {
  return {
    root,
    node: join(root, 'dist/src/main.js'),
    metad: join(root, 'src/cli/bin/metad.mjs'),
    metactl: join(root, 'src/cli/bin/metactl.mjs'),
    client: join(root, 'dist/libs/client/src/index.js'),
  };
}

/** Returns the flags of `node` in the first line of the build's `metad` program. */
export function v8FlagsOf(build: Build): string[] {
  const [shebang = ''] = readFileSync(build.metad, 'utf8').split('\n', 1);
  return ['--enable-source-maps', ...shebang.split(' ').filter((word) => word.startsWith('--'))];
}

/** Returns why the commit cannot be built here, or null if it can. See `describeWith`. */
export function missingHistory(commit: string, repository = packageRoot()): string | null {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{tree}`], { cwd: repository });
  return status === 0
    ? null
    : `the git history does not contain ${commit.slice(0, 8)}; use a full clone`;
}

/**
 * Builds a commit with the dependencies of its own lock file, or returns the cached build.
 *
 * The cache is outside the checkout, so a release cannot resolve a package from the checkout's
 * `node_modules`.
 */
export async function buildRelease(commit: string, options: BuildOptions = {}): Promise<Build> {
  rejectUnknownOptions(options, ['repository', 'cache']);
  const { repository = packageRoot(), cache = defaultCache() } = options;
  const root = await createFolderOnce(join(cache, commit), (staging) =>
    build(repository, commit, staging),
  );
  return buildAt(root);
}

function defaultCache(): string {
  const userCache = process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache');
  // The cache is per platform because some dependencies contain native code.
  return join(userCache, 'metad/releases', `${process.platform}-${process.arch}`);
}

async function build(repository: string, commit: string, staging: string): Promise<void> {
  const archive = join(staging, 'source.tar');
  await run(repository, 'git', ['archive', '--output', archive, commit]);
  await run(staging, 'tar', ['-xf', archive]);
  await rm(archive);
  await linkInstalledPackages(repository, staging);
  // From release 0.3 on, the `prepare` script would also build. No dependency needs its script.
  const flags = ['--ignore-scripts', '--include=dev', '--prefer-offline', '--no-audit'];
  await run(staging, 'npm', ['install', '--no-save', ...flags]);
  await run(staging, 'npm', ['run', 'build']);
}

/**
 * Starts from hard links to the repository's packages, so that npm installs only those for which the
 * release's lock file has another version. Without the links, npm installs all of them.
 */
async function linkInstalledPackages(repository: string, staging: string): Promise<void> {
  const target = join(staging, 'node_modules');
  const remove = (path: string): Promise<void> => rm(path, { recursive: true, force: true });
  try {
    await run(repository, 'cp', ['-al', 'node_modules/.', target]);
    // These files are rewritten in place, so two projects cannot share them.
    for (const name of ['.package-lock.json', '.cache']) await remove(join(target, name));
  } catch {
    await remove(target); // The cache may be on another file system.
  }
}

async function run(cwd: string, program: string, args: readonly string[]): Promise<void> {
  try {
    await promisify(execFile)(program, args, { cwd, env: process.env, timeout: buildTimeoutMs });
  } catch (error) {
    // The message already contains the command and its standard error.
    const { message, stdout = '' } = error as Error & { stdout?: string };
    throw new Error(`failed to build a release in ${cwd}: ${message}\n${stdout}`, { cause: error });
  }
}

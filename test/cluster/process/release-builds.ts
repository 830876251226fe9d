import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { lstat, mkdir, mkdtemp, readdir, readlink, rename, rm, symlink } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { packageRoot } from './metad-node.js';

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

const lockPollMs = 250;

/** The limit for installing and building a release. Use it as the timeout of the Jest hook. */
export const buildTimeoutMs = 900_000;

/** All releases, oldest first. */
export const releases = JSON.parse(
  readFileSync(join(packageRoot(), 'test/compatibility/releases.json'), 'utf8'),
) as readonly Release[];

export const inPlaceReleases = releases.filter(({ upgrade }) => upgrade === 'in-place');

export const currentBuild = buildAt(packageRoot());

function buildAt(root: string): Build {
  return {
    root,
    node: join(root, 'dist/src/main.js'),
    metad: join(root, 'src/cli/bin/metad.mjs'),
    metactl: join(root, 'src/cli/bin/metactl.mjs'),
    client: join(root, 'dist/libs/client/src/index.js'),
  };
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
 * `node_modules`. A build is made in a staging directory and renamed when it is complete, so the
 * cache never contains a partial one. The lock only saves concurrent callers from duplicate work.
 */
export async function buildRelease(commit: string, options: BuildOptions = {}): Promise<Build> {
  const { repository = packageRoot(), cache = defaultCache() } = options;
  const root = join(cache, commit);
  const lock = `${root}.lock`;
  await mkdir(cache, { recursive: true });
  while (!existsSync(root)) {
    if (!(await tryLock(lock))) {
      await sleep(lockPollMs);
      continue;
    }
    try {
      await removeAbandonedStaging(cache);
      if (!existsSync(root)) await build(repository, commit, root);
    } finally {
      await rm(lock, { force: true });
    }
  }
  return buildAt(root);
}

function defaultCache(): string {
  const userCache = process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache');
  // The cache is per platform because some dependencies contain native code.
  return join(userCache, 'metad/releases', `${process.platform}-${process.arch}`);
}

async function build(repository: string, commit: string, root: string): Promise<void> {
  const staging = await mkdtemp(`${root}.staging-${process.pid}-`);
  try {
    const archive = join(staging, 'source.tar');
    await run(repository, 'git', ['archive', '--output', archive, commit]);
    await run(staging, 'tar', ['-xf', archive]);
    await rm(archive);
    // From release 0.3 on, the `prepare` script would also build. No dependency needs its script.
    const flags = ['--ignore-scripts', '--include=dev', '--prefer-offline', '--no-audit'];
    await run(staging, 'npm', ['ci', ...flags]);
    await run(staging, 'npm', ['run', 'build']);
    await rename(staging, root).catch((error: unknown) => {
      // Two callers can take over the same stale lock. The first complete build is kept.
      if (!existsSync(root)) throw error;
    });
  } finally {
    await rm(staging, { recursive: true, force: true });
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

/** The lock is a symbolic link to the process id of its holder. A stale lock is removed. */
async function tryLock(lock: string): Promise<boolean> {
  try {
    await symlink(String(process.pid), lock);
    return true;
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
  }
  try {
    if (await isAbandoned(lock, Number(await readlink(lock)))) await rm(lock, { force: true });
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
  }
  return false;
}

async function removeAbandonedStaging(cache: string): Promise<void> {
  for (const name of await readdir(cache)) {
    const pid = /\.staging-(\d+)-/.exec(name)?.[1];
    const path = join(cache, name);
    if (pid === undefined || !(await isAbandoned(path, Number(pid)))) continue;
    // An orphaned npm may still be writing here. The next build then removes what is left.
    await rm(path, { recursive: true, force: true }).catch(() => undefined);
  }
}

/**
 * True if the process that created `path` is gone. Also checks the file's age, because the process
 * id may have been reused.
 */
async function isAbandoned(path: string, pid: number): Promise<boolean> {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if (errorCode(error) === 'ESRCH') return true;
  }
  const stats = await lstat(path).catch(() => null);
  return stats !== null && Date.now() - stats.mtimeMs > buildTimeoutMs;
}

const errorCode = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

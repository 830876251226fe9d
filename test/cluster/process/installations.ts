/**
 * Installs the tarballs of the client and the server as users do, with the newest or the oldest
 * dependencies that their ranges allow. `test/jest/installed` makes suites load these packages.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import semver from 'semver';
import { packageRoot } from './metad-node.js';
import { buildRelease, releases } from './release-builds.js';

export type DependencyVersions = 'newest' | 'oldest';
type Ranges = Readonly<Record<string, string>>;

const PACKAGES = ['client', 'server'] as const;
const commandMsMax = 900_000;

/** The client allows RxJS 7.0, but no version of `@nestjs/cqrs` that it allows does. */
const OLDEST_USABLE: Ranges = { rxjs: '7.2.0' };

/** Returns what an application adds to the package, and what the suites need besides. */
const companionsOf = (name: string, ranges: Ranges): Ranges => ({
  ...(name === '@metad/client' && {
    '@nestjs/platform-express': ranges['@nestjs/core'] ?? '*',
    '@nestjs/terminus': ranges['@nestjs/core'] ?? '*',
    '@nestjs/typeorm': ranges['@nestjs/core'] ?? '*',
  }),
  '@nestjs/testing': ranges['@nestjs/core'] ?? '*',
  pg: '8',
  'reflect-metadata': '*',
});

const run = (cwd: string, program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd, encoding: 'utf8', timeout: commandMsMax });

function oldestOf(name: string, range: string): string {
  // An alias, such as `npm:name@1.0.0`, is no range.
  if (semver.validRange(range) === null) return range;
  return String(semver.minVersion(`${range} >=${OLDEST_USABLE[name] ?? '0.0.0'}`));
}

/** Installs a tarball into a new project, and returns the versions of its ranged dependencies. */
function install(project: string, tarball: string, versions: DependencyVersions): string[] {
  mkdirSync(project);
  const manifest = JSON.parse(run(project, 'tar', '-xzOf', tarball, 'package/package.json')) as {
    readonly name: string;
    readonly dependencies: Ranges;
    readonly peerDependencies?: Ranges;
  };
  const ranges = Object.entries({ ...manifest.dependencies, ...manifest.peerDependencies }).filter(
    ([, range]) => semver.valid(range) === null,
  );
  const wanted = Object.fromEntries(
    ranges.map(([name, range]) => [name, versions === 'oldest' ? oldestOf(name, range) : range]),
  );
  const dependencies = {
    ...companionsOf(manifest.name, wanted),
    ...manifest.dependencies,
    ...wanted,
    [manifest.name]: `file:${tarball}`,
  };
  writeFileSync(join(project, 'package.json'), JSON.stringify({ private: true, dependencies }));
  const freshness = versions === 'newest' ? '--prefer-online' : '--prefer-offline';
  const flags = ['--loglevel=error', '--ignore-scripts', '--no-audit', '--no-fund', freshness];
  run(project, 'npm', 'install', ...flags);
  return ranges.map(([name]) => {
    const text = readFileSync(join(project, 'node_modules', name, 'package.json'), 'utf8');
    return `${name} ${(JSON.parse(text) as { version: string }).version}`;
  });
}

async function rootOf(name: string | null): Promise<string> {
  if (name === null) return packageRoot();
  const release = releases.find((candidate) => candidate.name === name);
  if (release === undefined) throw new Error(`there is no release ${name}`);
  return (await buildRelease(release.commit)).root;
}

/**
 * Packs this checkout or a release, and installs each package into its own project in `folder`.
 * Returns lines that name the installed versions.
 */
export async function installPackages(
  folder: string,
  versions: DependencyVersions,
  release: string | null,
): Promise<string[]> {
  const packed = join(folder, 'packed');
  const root = await rootOf(release);
  run(root, process.execPath, 'tools/packages/main.mjs', '--into', packed, ...PACKAGES);
  return PACKAGES.map((name) => {
    const file = readdirSync(packed).find((one) => one.startsWith(`metad-${name}-`));
    if (file === undefined) throw new Error(`${packed} has no tarball of the ${name}`);
    const installed = install(join(folder, name), join(packed, file), versions);
    return `${file} with the ${versions} dependencies: ${installed.join(', ')}`;
  });
}

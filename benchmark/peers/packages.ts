import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { findNatsServer, findPostgres } from '../../tools/dev-cluster/index.js';
import { packageBinDirectory, installPackage, defaultCondaForge } from './conda-forge.js';
import type { PeerName } from './peer.js';
import { etcdVersion } from './versions.js';

export const zookeeperJar = '/usr/share/java/zookeeper.jar';

const runs = (program: string, flag: string): boolean =>
  spawnSync(program, [flag], { stdio: 'ignore' }).status === 0;

/** The major version of Node in metad's Docker image. */
const deployed = 24;

/**
 * Returns the `node` binary for metad's nodes. If the current one is older than the Docker image's,
 * tries to install that version from conda-forge.
 */
export async function deployedNode(): Promise<string> {
  if (Number(process.versions.node.split('.')[0]) >= deployed) return process.execPath;
  const places = defaultCondaForge();
  const program = join(packageBinDirectory(places, 'nodejs'), 'node');
  if (runs(program, '--version')) return program;
  const isThere = await installPackage(places, 'nodejs', deployed).catch(() => false);
  return isThere && runs(program, '--version') ? program : process.execPath;
}

/** Maps each required Debian package to a check that it is installed. */
const PROGRAMS: Readonly<Record<string, () => boolean | Promise<unknown>>> = {
  'nats-server': () => findNatsServer() !== null,
  postgresql: () => findPostgres().catch(() => false),
  'etcd-server': () => runs('etcd', '--version'),
  zookeeper: () => existsSync(zookeeperJar),
  'default-jre-headless': () => runs('java', '-version'),
  valgrind: () => runs('valgrind', '--version'),
};

const NEEDED: { readonly [P in PeerName]: readonly string[] } = {
  metad: ['nats-server', 'postgresql'],
  etcd: ['etcd-server'],
  zookeeper: ['zookeeper', 'default-jre-headless'],
  jetstream: ['nats-server'],
};

/** Thrown when a benchmark cannot start. Its message is printed without a stack trace. */
export class CannotStart extends Error {}

/** Throws an error with the install command if a program that the given stores need is missing. */
export async function assertInstalled(peers: readonly PeerName[]): Promise<void> {
  const unknown = peers.find((peer) => !(peer in NEEDED));
  if (unknown !== undefined)
    throw new CannotStart(
      `unknown peer "${unknown}"; expected one of: ${Object.keys(NEEDED).join(', ')}`,
    );
  await assertPackagesInstalled(peers.flatMap((peer) => NEEDED[peer]));
}

/** Throws an error with the install command if one of the Debian packages is missing. */
export async function assertPackagesInstalled(packages: readonly string[]): Promise<void> {
  const missing: string[] = [];
  for (const name of new Set(packages)) if (!(await PROGRAMS[name]?.())) missing.push(name);
  if (missing.length === 0) return;
  const command = `apt-get install --no-install-recommends ${missing.join(' ')}`;
  throw new CannotStart(`${missing.join(' and ')} must be installed for this: ${command}`);
}

/** Throws an error if etcd is older than 3.5, because a slower etcd would flatter metad. */
export function assertCurrentEtcd(): void {
  const version = etcdVersion();
  if (version !== undefined && version.localeCompare('3.5', 'en', { numeric: true }) >= 0) return;
  throw new CannotStart(
    `this needs etcd 3.5 or later on the PATH, but found ${version ?? 'none'}; ` +
      'download it with .ci/current-programs FOLDER etcd',
  );
}

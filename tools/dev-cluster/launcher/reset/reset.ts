import { existsSync, lstatSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import { realFileSystem } from '@metad/raft';
import { MANIFEST_FILE_NAME } from '@metad/backup/manifest.js';
import { confirm } from '@metad/terminal/confirm.js';
import { stopLeftoverPostgres } from '../../postgres/postgres.js';
import { usesOwnBroker, usesOwnDatabase } from '../infrastructure.js';
import type { LaunchOptions } from '../launch-options.js';
import { LayoutFolders } from '../layout/layout-folders.js';
import { displayPath } from '../terminal.js';
import { findClusterFiles, findNodeDirectories } from './cluster-files.js';
import { RemovedClusters } from './removed-clusters.js';

/** This file exists while a reset removes files, because what is left of a cluster must not start. */
const markerOf = (dataDir: string): string => join(dataDir, 'reset-unfinished');

export function rejectUnfinishedReset(dataDir: string): void {
  if (!existsSync(markerOf(dataDir))) return;
  throw new Error(`the reset of ${dataDir} was interrupted; start with --reset to complete it`);
}

/** Removes the cluster from a data folder, which the caller has locked. */
export async function resetDataFolder(
  options: LaunchOptions,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
  onNotice: (text: string) => void,
): Promise<void> {
  const { dataDir } = options;
  const groups = findClusterFiles(dataDir);
  const paths = groups.flatMap((group) => group.paths);
  const nodes = findNodeDirectories(dataDir);
  if (paths.length === 0) {
    onNotice(`${dataDir} holds no cluster, so --reset removes nothing`);
    return rmSync(markerOf(dataDir), { force: true });
  }
  rejectRunningNodes(nodes);
  rejectUserFiles(paths, options, env);
  const list = groups.map(({ about, paths }) => `  ${about}:\n    ${formatPaths(paths)}`);
  onNotice(['--reset removes', ...list, ...describeWhatStays(options, env)].join('\n'));
  if (!options.isConfirmed) await confirm('Remove the cluster and start a new one?');
  await stopLeftoverPostgres(join(dataDir, 'postgres'));
  signal.throwIfAborted();
  // A node may have been started by hand while the question was open.
  rejectRunningNodes(nodes);
  new RemovedClusters(dataDir).add(nodes);
  writeFileSync(markerOf(dataDir), '');
  for (const path of paths) rmSync(path, { recursive: true, force: true });
  rmSync(markerOf(dataDir));
  onNotice('the cluster is removed');
}

/** A node that was started by hand runs without a launcher. */
function rejectRunningNodes(directories: readonly string[]): void {
  for (const directory of directories) {
    const holder = realFileSystem.holder(directory);
    if (holder !== null)
      throw new Error(`cannot reset: ${displayPath(directory)} is in use by ${holder}; stop it`);
  }
}

/** Throws if a backup, a key or an input of this start lies in a folder that would be removed. */
function rejectUserFiles(
  removed: readonly string[],
  { dataDir, applyPaths, envFile }: LaunchOptions,
  env: NodeJS.ProcessEnv,
): void {
  const named = [
    env['METAD_FIELD_KEYS_FILE'],
    env['METAD_BACKUP_SECRET_FILE'],
    envFile,
    ...applyPaths,
  ]
    .filter((path): path is string => typeof path === 'string' && existsSync(path))
    .map((path) => realpathSync(path));
  const temporaryBackup = new LayoutFolders(dataDir).backup;
  // Of a symbolic link, only the link is removed.
  for (const path of removed.filter((one) => !lstatSync(one).isSymbolicLink())) {
    const inside = `${realpathSync(path)}${sep}`;
    const backup = findBackups(path).find((one) => one !== temporaryBackup);
    const kept = backup ?? named.find((one) => `${one}${sep}`.startsWith(inside));
    if (kept === undefined) continue;
    const name = `${backup === undefined ? '' : 'the backup '}${displayPath(kept)}`;
    throw new Error(`cannot reset: ${name} would be removed with ${displayPath(path)}; move it`);
  }
}

function findBackups(path: string): string[] {
  if (!lstatSync(path).isDirectory()) return [];
  return readdirSync(path, { withFileTypes: true }).flatMap((entry) => {
    if (entry.name === MANIFEST_FILE_NAME) return [path];
    return entry.isDirectory() ? findBackups(join(path, entry.name)) : [];
  });
}

/** Names a folder once for all its entries, as in `data/{n1,n2}`. */
function formatPaths(paths: readonly string[]): string {
  const folders = [...new Set(paths.map((path) => dirname(path)))];
  const lines = folders.map((folder) => {
    const names = paths.filter((path) => dirname(path) === folder).map((path) => basename(path));
    return join(displayPath(folder), names.length === 1 ? names.join() : `{${names.join()}}`);
  });
  return lines.join('\n    ');
}

function describeWhatStays(options: LaunchOptions, env: NodeJS.ProcessEnv): string[] {
  const lines = ['Backups, keys and all other files stay.'];
  if (usesOwnBroker(options, env))
    lines.push('The broker at NATS_URL keeps its buckets, with the old records.');
  if (usesOwnDatabase(options, env) && env['DATABASE_URL'] !== '')
    lines.push("The database at DATABASE_URL stays; only metad's tables in it are rebuilt.");
  return [
    ...lines,
    'Read models in a database of your own keep their rows. To build them anew,',
    'pass recreateTables: true to MetadataReadModelModule.forRoot.',
  ];
}

import { existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { possibleDataFolders } from '../../postgres/unprivileged-user.js';

/** Files and folders that belong together, with their description for the user. */
export interface FileGroup {
  readonly about: string;
  /** In the order of removal. The file by which the group is recognized is the last. */
  readonly paths: readonly string[];
}

const POSTGRES_FILES = /^(cluster(\.new|-\d+)?|owner\.pid|initial-password|postgres\.log)$/;
const PGLITE_FILES = /^(cluster|incomplete|pglite\.log)$/;
const LAYOUT_FOLDERS = /^(layout-preparation|layout-exchange|former-layout-\d+)$/;

const listFolder = (folder: string): string[] =>
  existsSync(folder) && !lstatSync(folder).isFile()
    ? readdirSync(folder).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
    : [];

const findIn = (folder: string, pattern: RegExp): string[] =>
  listFolder(folder)
    .filter((name) => pattern.test(name))
    .map((name) => join(folder, name));

/** Returns the data directories of the nodes, whether a launcher, a restore or a migration made them. */
export const findNodeDirectories = (dataDir: string): string[] =>
  findIn(dataDir, /^n\d+$/).filter(
    (path) => existsSync(join(path, 'identity')) || isNodeSettings(`${path}.env`),
  );

const isNodeSettings = (file: string): boolean =>
  existsSync(file) &&
  lstatSync(file).isFile() &&
  /^METAD_MEMBERS=/m.test(readFileSync(file, 'utf8'));

/**
 * Lists what a reset removes. The data folder may hold the user's files too, so a name is not enough:
 * each server's files count only beside the log or the settings that the launcher wrote for it.
 */
export function findClusterFiles(dataDir: string): FileGroup[] {
  const settings = findIn(dataDir, /^n\d+\.env$/).filter(isNodeSettings);
  const logs = settings.flatMap((file) =>
    ['.log', '.log.1'].map((end) => file.replace(/\.env$/, end)),
  );
  const besideLog = (folder: string, pattern: RegExp, log: string): string[] => {
    const paths = findIn(folder, pattern);
    const file = join(folder, log);
    return paths.includes(file) ? [...paths.filter((path) => path !== file), file] : [];
  };
  const postgres = possibleDataFolders(join(dataDir, 'postgres'));
  const groups = [
    { about: 'the records and their history', paths: findNodeDirectories(dataDir) },
    { about: 'the data of other layouts', paths: findIn(dataDir, LAYOUT_FOLDERS) },
    {
      about: 'the PostgreSQL database, with the tables that you created in it',
      paths: postgres.flatMap((folder) => besideLog(folder, POSTGRES_FILES, 'postgres.log')),
    },
    {
      about: 'the PGlite database, with the tables that you created in it',
      paths: besideLog(join(dataDir, 'pglite'), PGLITE_FILES, 'pglite.log'),
    },
    {
      about: 'the buckets and streams of nats-server',
      paths: besideLog(dataDir, /^(jetstream|nats-server\.log)$/, 'nats-server.log'),
    },
    { about: "the nodes' logs and settings", paths: [...logs.filter(existsSync), ...settings] },
  ];
  return groups.filter(({ paths }) => paths.length > 0);
}

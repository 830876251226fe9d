import { accessSync, constants, statSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { FOLDER_MESSAGE } from '@metad/settings/files/file-error.js';
import { encodingOf } from '@metad/settings/files/text-decoding.js';
import { FILE_BYTES_MAX, readFileBytes } from '@metad/settings/files/text-file.js';
import { launcherDatabasePort } from '../database-port.js';
import type { BrokerAndDatabase } from '../infrastructure.js';
import { displayPath } from '../terminal.js';
import { setVariables } from './set-variables.js';

/** True for the URLs of the servers that a launcher starts. Any other value in the file is the user's. */
const isLauncherUrl = (url: string): boolean =>
  /^nats:\/\/127\.0\.0\.1:\d+$/.test(url) || launcherDatabasePort(url) !== null;
/** The file is edited as Latin-1, which keeps every byte of any encoding that extends ASCII. */
const asLatin1 = (text: string): string => Buffer.from(text).toString('latin1');
const BYTE_ORDER_MARK = asLatin1('\uFEFF');

/**
 * Returns the variables with which an application reaches the cluster. A cluster without tables has no
 * DATABASE_URL, so the file keeps its own.
 */
export function applicationVariables(
  { natsUrl, databaseUrl }: Pick<BrokerAndDatabase, 'natsUrl' | 'databaseUrl'>,
  env: NodeJS.ProcessEnv,
): Map<string, string> {
  const variables = new Map([
    ['NATS_URL', natsUrl],
    ['DATABASE_URL', databaseUrl],
    ['METAD_SUBJECT_PREFIX', env['METAD_SUBJECT_PREFIX'] ?? ''],
  ]);
  return new Map([...variables].filter(([, value]) => value !== ''));
}

/** Throws if `writeEnvFile` could not read or write the file. Changes nothing. */
export function checkEnvFile(path: string): void {
  namingFile(path, () => accessSync(read(path) === null ? dirname(path) : path, constants.W_OK));
}

/**
 * Sets variables in an env file. The file is written in place, so that it keeps its links, owner and
 * mode, and only if it changes, so that no watcher restarts an application needlessly. It also keeps
 * its line endings. A new file has the mode 0600, because the database's URL contains a password.
 */
export function writeEnvFile(path: string, variables: ReadonlyMap<string, string>): void {
  namingFile(path, () => {
    const before = read(path);
    const mark = before?.startsWith(BYTE_ORDER_MARK) ? BYTE_ORDER_MARK : '';
    const values = new Map([...variables].map(([name, value]) => [name, asLatin1(value)]));
    const text = before?.slice(mark.length) ?? '';
    const after = mark + setVariables(text, values, (value) => !isLauncherUrl(value));
    if (after === before) return;
    // Truncating first would leave the file empty if the write failed.
    const flag = before === null ? 'w' : 'r+';
    writeFileSync(path, after, { encoding: 'latin1', flag, mode: 0o600 });
    truncateSync(path, after.length);
  });
}

/** Returns null if the file does not exist. */
function read(path: string): string | null {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return null;
  if (!found.isFile())
    throw new Error(found.isDirectory() ? FOLDER_MESSAGE : 'the path is not a regular file');
  const bytes = readFileBytes(path, FILE_BYTES_MAX.settings);
  if (encodingOf(bytes) !== 'utf-8' || bytes.includes(0))
    throw new Error(
      'the file is UTF-16 or binary, which applications cannot read; save it as UTF-8',
    );
  return bytes.toString('latin1');
}

function namingFile(path: string, action: () => void): void {
  try {
    action();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const reason = code === 'ENOENT' ? 'its folder does not exist' : message;
    throw new Error(`--write-env ${displayPath(path) || '.'}: ${reason}`, { cause: error });
  }
}

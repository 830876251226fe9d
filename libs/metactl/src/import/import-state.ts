import { hash } from 'node:crypto';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { isObject, parseJson } from '@metad/foundation';
import { describeFileError } from '@metad/settings/files/file-error.js';
import { UsageError } from '@metad/terminal/errors.js';

/**
 * Saved progress of an import. The first `lines` lines are finished, and `digest` is the hash of
 * their content. Later lines may also have been applied; the server deduplicates them by command id
 * when they are sent again.
 */
export interface ImportState {
  /** Version 2 has a salt. Releases up to 0.6 read and write only version 1. */
  readonly version: 1 | 2;
  /** The salt of the two hashes, and of the command ids of the lines that may hold a secret. */
  readonly salt?: string;
  readonly lines: number;
  readonly digest: string;
  readonly counts: ImportCounts;
  /**
   * Hash of the commands that were built from those lines, including their namespaces. This and the
   * following properties are absent in the files of release 0.2.
   */
  readonly commandDigest?: string;
  /** True if the import reached the end of its input. */
  readonly finished?: boolean;
  readonly label?: string;
  /**
   * Incarnation id of the cluster, which differs between clusters and changes with a restore. It is
   * absent if the user may not read the partition map.
   */
  readonly incarnation?: string;
}

export interface ImportCounts {
  applied: number;
  noop: number;
  duplicate: number;
  rejected: number;
}

export const emptyImportCounts = (): ImportCounts => ({
  applied: 0,
  noop: 0,
  duplicate: 0,
  rejected: 0,
});

/**
 * Initial value of the hash over an import's input lines. `addLineToImportInputHash` extends the hash
 * with each line.
 */
export const initialImportInputHash = '';
export function addLineToImportInputHash(digest: string, text: string): string {
  return hash('sha256', `${digest}\n${text}`, 'base64url');
}

/** Returns an input hash as a state file has it. The input may have secret values. */
export const saltImportInputHash = (digest: string, salt: string | undefined): string =>
  salt === undefined ? digest : addLineToImportInputHash(digest, salt);

export async function loadImportState(file: string): Promise<ImportState | null> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw new UsageError(`cannot read the state file ${file}: ${describeFileError(error)}`);
  });
  if (text === null) return null;
  const state = parse(text);
  if (state === null || !isValid(state))
    throw new UsageError(`${file} is not a valid import state file: remove it`);
  return state;
}

/** Writes the import state atomically, so that a crash leaves the previous state intact. */
export async function saveImportState(file: string, state: ImportState): Promise<void> {
  const draft = `${file}.new`;
  try {
    await writeFile(draft, `${JSON.stringify(state, null, 2)}\n`);
    await rename(draft, file);
  } catch (error) {
    throw new UsageError(
      `the progress cannot be saved (${(error as Error).message}); pass --state with a writable file`,
    );
  }
}

function isValid({ version, salt, lines, digest, counts }: ImportState): boolean {
  const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0;
  const isKnown = version === 1 || (version === 2 && typeof salt === 'string');
  if (!isKnown || !isCount(lines) || typeof digest !== 'string') return false;
  return (
    isObject(counts) && Object.keys(emptyImportCounts()).every((name) => isCount(counts[name]))
  );
}

function parse(text: string): ImportState | null {
  try {
    return parseJson(text) as ImportState;
  } catch {
    return null;
  }
}

import { hash } from 'node:crypto';
import { readFile, rename, stat, writeFile } from 'node:fs/promises';
import { isObject, parseJson } from '@metad/foundation';
import { describeFileError } from '@metad/settings/files/file-error.js';
import { UsageError } from '@metad/terminal/errors.js';
import type { ImportLine } from './import-line.js';

/**
 * Saved progress of an import. The first `lines` lines are finished, and `digest` is the hash of
 * their content. Later lines may also have been applied; the server deduplicates them by command id
 * when they are sent again.
 */
export interface ImportState {
  /**
   * Version 2 has a salt. Version 3 has the properties from `inputId` on, which release 0.10 must not
   * ignore.
   */
  readonly version: 1 | 2 | 3;
  /** The salt of the hashes, and of the command ids of the lines that may hold a secret. */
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
  /**
   * Part of every command id, so that equal lines of different inputs are different commands. It stays
   * the same when lines are appended. An import that a release up to 0.10 began has none.
   */
  readonly inputId?: string | undefined;
  /** Hash of all lines and commands of the input, including those that have not been sent. */
  readonly inputDigest?: string;
  /** The namespace of the lines, if they all have the same. */
  readonly namespace?: string | undefined;
  /** Present if lines after the first `lines` may have been applied: when the first of them was sent. */
  readonly uncertainSince?: string | undefined;
  /** Present with `uncertainSince`: the number of the last line that may have been applied. */
  readonly uncertainThrough?: number | undefined;
}

/** Number of further lines that a running import may send before it saves its state again. */
export const unsavedLinesMax = 50_000;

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

/** The unsalted hashes of an input up to and including one line. See `ImportState`. */
export interface InputHashes {
  readonly digest: string;
  readonly commandDigest: string;
}

export const initialInputHashes: InputHashes = { digest: '', commandDigest: '' };

export const addLineToInputHashes = (hashes: InputHashes, line: ImportLine): InputHashes => ({
  digest: addLineToImportInputHash(hashes.digest, line.text),
  commandDigest: addLineToImportInputHash(hashes.commandDigest, JSON.stringify(line.command)),
});

export function addLineToImportInputHash(digest: string, text: string): string {
  return hash('sha256', `${digest}\n${text}`, 'base64url');
}

/** Returns an input hash as a state file has it. The input may have secret values. */
export const saltImportInputHash = (digest: string, salt: string | undefined): string =>
  salt === undefined ? digest : addLineToImportInputHash(digest, salt);

export const inputDigestOf = (hashes: InputHashes, salt: string | undefined): string =>
  saltImportInputHash(hashes.digest + hashes.commandDigest, salt);

export async function loadImportState(file: string): Promise<ImportState | null> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw new UsageError(`cannot read the state file ${file}: ${describeFileError(error)}`);
  });
  if (text === null) return null;
  const state = parse(text);
  if (state === null || !isValid(state))
    throw new UsageError(
      `${file} is not a valid import state file, so metactl cannot tell which lines were imported; restore it, or pass --restart if none was`,
    );
  if (state.version === 3 || state.finished === true) return state;
  // Earlier versions were saved every second, and do not say whether commands were in flight.
  const uncertainSince = (await stat(file)).mtime.toISOString();
  return { ...state, uncertainSince, uncertainThrough: state.lines + unsavedLinesMax };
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
  const isKnown = version === 1 || ([2, 3].includes(version) && typeof salt === 'string');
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

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Golden data directories of node n1 in cluster "metad". The first was written by release 0.1
 * (`npm start -- --nodes 1 --partitions 2`, two AssignResource commands, an orderly stop). The second
 * is the same directory after release 0.2 was started on it twice. Segments are cut to their
 * first 4 KiB, which hold all of their batches.
 */
export const FIRST_RELEASE_DIRECTORIES = [
  'directory-12c62f1d',
  'directory-12c62f1d-opened-by-3d220426',
];

export const goldenPath = (name: string): string => join(import.meta.dirname, 'golden', name);

export const REFUSAL =
  /was written by metad release 0\.1.*this version cannot open.*Nothing was changed/;

/** Content, mode and modification time of everything in a folder, including the folder itself. */
export const stateOf = (folder: string): object[] =>
  ['.', ...readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()].map((name) => {
    const path = join(folder, name);
    const stats = statSync(path);
    const hash = stats.isFile() && createHash('sha256').update(readFileSync(path)).digest('hex');
    return { name, hash, mode: stats.mode, modified: stats.mtimeMs };
  });

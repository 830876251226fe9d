import { FIELD_KEY_BYTES, FieldKey } from '@metad/kinds/rules';
import { FILE_BYTES_MAX, readTextFile } from './files/text-file.js';

/**
 * Maximum number of keys in a key file. It is small, because a leader tries a command with each key
 * before it answers COMMAND_ID_REUSED.
 */
export const FIELD_KEYS_MAX = 8;

export const readKeyFile = (path: string): FieldKey[] =>
  parseKeyFile(readTextFile(path, FILE_BYTES_MAX.secret), path);

/**
 * Parses a file with one key in base64 per line. Empty lines and lines that begin with `#` are skipped.
 * Errors never quote the file's contents.
 */
export function parseKeyFile(contents: string, path: string): FieldKey[] {
  const keys = new Map<string, FieldKey>();
  for (const [at, text] of contents.split(/\r\n?|\n/).entries()) {
    const line = text.trim();
    if (line === '' || line.startsWith('#')) continue;
    const material = Buffer.from(line, 'base64');
    if (material.length !== FIELD_KEY_BYTES || material.toString('base64') !== line)
      throw new Error(`line ${at + 1} of ${path} is not a key from openssl rand -base64 32`);
    const key = new FieldKey(material);
    if (keys.has(key.id)) throw new Error(`line ${at + 1} of ${path} repeats the key ${key.id}`);
    keys.set(key.id, key);
    if (keys.size > FIELD_KEYS_MAX)
      throw new Error(
        `${path} has more than ${FIELD_KEYS_MAX} keys; remove those that seal no value`,
      );
  }
  if (keys.size === 0) throw new Error(`${path} has no key; add one from openssl rand -base64 32`);
  return [...keys.values()];
}

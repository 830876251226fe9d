import { isUtf8 } from 'node:buffer';
import { FILE_BYTES_MAX, readFileBytes, readTextFile } from './files/text-file.js';

/** The sensitive settings. A `secret` is never shown, and a `url` is shown without its password. */
export const SECRET_SETTINGS = {
  NATS_URL: 'url',
  METAD_BUCKET_NATS_URL: 'url',
  DATABASE_URL: 'url',
  METAD_NODE_SECRET: 'secret',
} as const;

type Secret = keyof typeof SECRET_SETTINGS;
/**
 * The name of an environment variable, such as `NATS_URL_FILE`, that holds the path of a file from
 * which a secret setting is read.
 */
export type SecretFileVariable = `${Secret}_FILE`;

export const SECRET_FILE_VARIABLES = Object.keys(SECRET_SETTINGS).map(
  (name) => `${name}_FILE` as SecretFileVariable,
);
export const secretNameOfFileVariable = (file: SecretFileVariable): Secret =>
  file.slice(0, -'_FILE'.length) as Secret;

/**
 * Returns a function that reads the secret file anew on each call. While the file is unreadable,
 * the function returns the last value.
 */
export function createSecretReader(path: string): () => string {
  let latest = readSecret(path);
  return () => {
    try {
      latest = readSecret(path);
    } catch {
      // Keep the previous secret, because the file is probably being replaced. If that secret has
      // expired, the next connection attempt reports the error.
    }
    return latest;
  };
}

/** Reads a secret from a file. Error messages never quote the file's contents. */
export const readSecret = (path: string): string =>
  nonEmpty(path, readTextFile(path, FILE_BYTES_MAX.secret));

/**
 * Reads the node secrets. Unlike every other file, this one is always decoded as UTF-8, even if it
 * holds random bytes or UTF-16, because nodes of earlier releases derive their secret that way.
 */
export function readNodeSecret(path: string, warn: (reason: string) => void): string {
  const bytes = readFileBytes(path, FILE_BYTES_MAX.secret);
  if (!isUtf8(bytes) || bytes.includes(0)) {
    warn(
      `names ${path}, which is not UTF-8 text: invalid bytes all count as the same character, and a UTF-16 file gives another secret than the same text in UTF-8; rotate to one from openssl rand -base64 32`,
    );
  }
  return nonEmpty(path, bytes.toString('utf8'));
}

function nonEmpty(path: string, content: string): string {
  const secret = content.trim();
  if (secret === '') throw new Error(`${path} is empty`);
  return secret;
}

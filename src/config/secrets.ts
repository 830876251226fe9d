import { readFileSync } from 'node:fs';

/** Settings that are a `secret`, which is never shown, or a `url`, shown without its password. */
export const SECRETS = {
  NATS_URL: 'url',
  DATABASE_URL: 'url',
  METAD_NODE_SECRET: 'secret',
} as const;

type Secret = keyof typeof SECRETS;
/** Names a file that holds the setting, in place of it. */
export type SecretFile = `${Secret}_FILE`;

export const SECRET_FILES = Object.keys(SECRETS).map((name) => `${name}_FILE` as SecretFile);
export const secretIn = (file: SecretFile): Secret => file.slice(0, -'_FILE'.length) as Secret;

const bytesMax = 64 * 1024;

/** What the file holds whenever it is asked; while it cannot be read, what it held last. */
export function latestSecret(path: string): () => string {
  let latest = readSecret(path);
  return () => {
    try {
      latest = readSecret(path);
    } catch {
      // It is being replaced. Whoever connects with what has expired is told so.
    }
    return latest;
  };
}

/** Throws with a reason that does not quote the content. */
export function readSecret(path: string): string {
  const text = readFileSync(path, 'utf8').trim();
  if (text === '') throw new Error(`${path} is empty`);
  if (text.length > bytesMax) throw new Error(`${path} is larger than ${bytesMax} bytes`);
  return text;
}

/**
 * Finds out whether a change revokes something, which locks out whoever still uses it. The files are compared
 * instead of the operations, so an edit of `secrets.yaml` counts like a step of a rotation.
 * `metad setup` only changes the folder, so nothing is revoked until the files are installed.
 */
import { basename } from 'node:path';
import { UsageError } from '@metad/terminal/errors.js';
import { listSecretEntries, SECRETS_PATH } from './kubernetes-files.js';

type Files = Readonly<Record<string, string>>;

const matchesOf = (pattern: RegExp) => (text: string) => text.match(pattern) ?? [];
const listCertificates = matchesOf(/-----BEGIN CERTIFICATE-----[^-]+/g);

/** What each file makes valid, by its name in a node's folder or in a Secret. */
const VALID_IN: Readonly<Record<string, (text: string) => readonly string[]>> = {
  'broker.conf': matchesOf(/(?<=\b(?:nkey|password)"?: *"?)[^\s",]+/g),
  'tokens.yml': matchesOf(/\b[\da-f]{64}\b/gi),
  'field-keys': matchesOf(/\S+/g),
  'database-url': matchesOf(/^[^@]*/g),
  // The nodes sign with the first secret, so a node that lacks a new first secret rejects all others.
  'node-secret': (text) => [...text.trim().split(','), `first ${text.trim().split(',')[0]}`],
  'ca.pem': listCertificates,
  'ca.crt': listCertificates,
  'broker-ca.pem': listCertificates,
  'database-ca.pem': listCertificates,
};

function listValid(files: Files): Map<string, string> {
  const texts = [...Object.entries(files), ...listSecretEntries(files[SECRETS_PATH] ?? '')];
  return new Map(
    texts.flatMap(([path, text]) =>
      (VALID_IN[basename(path)]?.(text) ?? []).map((value) => [value, basename(path)] as const),
    ),
  );
}

/** Returns the names of the files that have lost a login, a token, a key, a password or an authority. */
export function listRevokingFiles(before: Files, after: Files): string[] {
  const valid = listValid(after);
  const revoked = [...listValid(before)].filter(([value]) => !valid.has(value));
  return [...new Set(revoked.map(([, name]) => name))];
}

/**
 * Throws `UsageError` if a change removes a field key that may be active. That is the newest key, or any key
 * while nobody has confirmed that `metactl secret rotate` has activated the newest.
 */
export function rejectLossOfActiveKey(
  before: Files,
  keys: readonly string[],
  isNewestKeyPending: boolean,
): void {
  const former = [...listValid(before)].flatMap(([key, file]) =>
    file === 'field-keys' ? key : [],
  );
  const possiblyActive = isNewestKeyPending ? former : former.slice(-1);
  if (possiblyActive.every((key) => keys.includes(key))) return;
  const steps = isNewestKeyPending
    ? 'run the pending steps'
    : 'run metad setup rotate field-key and the steps that it prints';
  throw new UsageError(
    `secrets.yaml has lost a field key that may be active, so nothing was changed; copy the key back from the folder's file field-keys or its Secrets, ${steps}, and remove the key after metad setup done`,
  );
}

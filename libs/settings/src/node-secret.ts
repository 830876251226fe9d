/** Whoever knows the node secret and may publish on the broker can act as a node. */

const secretCharsMin = 16;

/** The secrets that any release has published in its samples or its manual. Never remove one. */
export const isSampleNodeSecret = (secret: string): boolean =>
  /^change-me/i.test(secret) || secret === 'development-secret-of-the-compose-file';

/**
 * Says why the secrets do not protect the messages between nodes, or returns null if they do. The text
 * follows the name of the setting, and never quotes a secret.
 */
export function findNodeSecretWeakness(
  secrets: readonly string[],
  allowsSample: boolean,
): string | null {
  if (secrets.length === 0) return 'is not set';
  if (!allowsSample && secrets.some(isSampleNodeSecret))
    return "is a public secret from metad's samples";
  const isShort = secrets.some((secret) => secret.length < secretCharsMin);
  return isShort ? `is shorter than ${secretCharsMin} characters` : null;
}

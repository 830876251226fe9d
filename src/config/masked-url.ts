export const HIDDEN = '***';
/** Matches the `user:password@` part of a URL. */
export const credentials = /\/\/([^\s/?#@"',]*)@/g;
/** Matches a password or token in a URL's query parameters. */
export const passwordParameter = /([?&](?:password|pass|token|sslpassword)=)[^&\s"']*/gi;

/**
 * Masks the secrets in a URL: `nats://user:password@host` becomes `nats://user:***@host`. A token
 * is masked completely.
 */
export function maskedUrl(text: string): string {
  return text
    .replace(credentials, (_all, who: string) => {
      const [user = '', ...rest] = who.split(':');
      return rest.length === 0 ? `//${HIDDEN}@` : `//${user}:${HIDDEN}@`;
    })
    .replace(passwordParameter, `$1${HIDDEN}`);
}

/** Percent-decodes a part of a URL. Returns `otherwise` if it is malformed. */
export function decoded(text: string, otherwise = text): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return otherwise;
  }
}

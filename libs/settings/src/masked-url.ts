export const SECRET_MASK = '***';
/** Matches the `user:password@` part of a URL. */
const URL_CREDENTIALS_PATTERN = /\/\/([^\s/?#@"',]*)@/g;
/** Matches a password or token in a URL's query parameters. */
const PASSWORD_PARAMETER_PATTERN = /([?&](?:password|pass|token|sslpassword)=)[^&\s"']*/gi;

/**
 * Masks the secrets in a URL: `nats://user:password@host` becomes `nats://user:***@host`. A token
 * is masked completely.
 */
export function maskedUrl(text: string): string {
  return text
    .replace(URL_CREDENTIALS_PATTERN, (_all, who: string) => {
      const [user = '', ...rest] = who.split(':');
      return rest.length === 0 ? `//${SECRET_MASK}@` : `//${user}:${SECRET_MASK}@`;
    })
    .replace(PASSWORD_PARAMETER_PATTERN, `$1${SECRET_MASK}`);
}

/** Everything that displays a URL masks it with this module. */

export const SECRET_MASK = '***';

/** Any other parameter may be a secret, such as the `api-key` of a tracing service. */
const HARMLESS_PARAMETER =
  /^(host|port|user|dbname|application_name|connect_timeout|target_session_attrs|channel_binding|uselibpqcompat|ssl(mode|rootcert|cert|key|crl|negotiation)?)=/;

/**
 * Matches any text, because an invalid URL must be masked too. A broker's URL needs no scheme, and a
 * password may contain unescaped characters such as `@`, `/` and `?`. A colon before a port starts no
 * password.
 */
const URL_PARTS =
  /^(?<scheme>\s*(?:[a-z]*:\/\/)?)(?:(?<user>[^:/?@[]*:(?!\d+[/,?]))(?<password>[^@]*(?:@[^?@]*)*)@|(?<token>[^/?][^?]*)@)?(?<address>[^?]*)(?:\?(?<query>.*))?$/is;

/** Matches a URL without its scheme's name. It ends with its word, its JSON string or its item of a list. */
const URL_IN_TEXT = /:\/\/(?:(?!,[a-z]{1,16}:\/\/)[^\s"\\])*/gi;

/**
 * Replaces the password or token of one URL, and each parameter that may be a secret:
 * `https://user:password@host?key=value` becomes `https://user:***@host?key=***`. `onSecret` receives
 * each text that is replaced.
 */
export function maskUrl(url: string, onSecret?: (secret: string) => void): string {
  const mask = (secret: string): string => {
    onSecret?.(secret);
    return SECRET_MASK;
  };
  const parts = URL_PARTS.exec(url)?.groups ?? {};
  const { scheme = '', user = '', token, password = token, address = '', query } = parts;
  const credentials = password === undefined ? '' : `${user}${mask(password)}@`;
  const parameters = query?.split('&').map((parameter) => {
    if (parameter === '' || HARMLESS_PARAMETER.test(parameter)) return parameter;
    const valueAt = parameter.indexOf('=') + 1;
    return parameter.slice(0, valueAt) + mask(parameter.slice(valueAt));
  });
  return `${scheme}${credentials}${address}${parameters ? `?${parameters.join('&')}` : ''}`;
}

/** Masks each URL with a scheme in a longer text, such as a log line. */
export const maskUrlsInText = (text: string): string =>
  text.replace(URL_IN_TEXT, (url) => maskUrl(url));

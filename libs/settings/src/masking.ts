import { decodeUrlComponent } from '@metad/foundation';
import { SECRET_MASK } from './masked-url.js';
import { SECRET_SETTINGS } from './secrets.js';
import type { EnvironmentVariable } from './configuration.js';

const MASKED: Partial<Readonly<Record<EnvironmentVariable, 'secret' | 'url'>>> = {
  ...SECRET_SETTINGS,
  METAD_OIDC_ISSUER: 'url',
  OTEL_EXPORTER_OTLP_ENDPOINT: 'url',
};

/**
 * Matches the scheme, the user and the password or token of a whole URL. The patterns of `maskedUrl`
 * search a longer text, and therefore stop at characters that a password may contain, such as `'`,
 * `,` and `@`. A broker's URL needs no scheme.
 */
const CREDENTIALS = /^(\s*[a-z]+:\/\/)?([^:]*:)?(.*)@/is;
const PASSWORD_PARAMETER = /([?&](?:password|pass|token|sslpassword)=)([^&]*)/gi;

/**
 * Minimum length of a secret that is removed from log lines, because a shorter one could match
 * ordinary words. A password in a URL is masked at any length.
 */
const secretCharsMin = 8;

/** Returns a setting's value with its secrets masked, for display. */
export function maskSecretsInSetting(variable: EnvironmentVariable, value: string): string {
  const how = MASKED[variable];
  if (how === 'secret') return value === '' ? '' : SECRET_MASK;
  return how === 'url' ? splitUrls(variable, value).map(maskUrl).join(',') : value;
}

/** Only the brokers' URLs are lists. In any other URL, a comma may be part of the password. */
const splitUrls = (variable: string, value: string): string[] =>
  variable.endsWith('NATS_URL') ? value.split(',') : [value];

const maskParameters = (url: string): string => url.replace(PASSWORD_PARAMETER, `$1${SECRET_MASK}`);

/** The parameters are masked first, because an `@` in their values does not end the credentials. */
const maskUrl = (url: string): string =>
  maskParameters(url).replace(CREDENTIALS, `$1$2${SECRET_MASK}@`);

/** Returns all secrets in the environment, so that the logger can remove them from its output. */
export function collectSecrets(
  environment: Readonly<Record<string, string | undefined>>,
): string[] {
  const found = new Set<string>();
  for (const [variable, how] of Object.entries(MASKED)) {
    const value = environment[variable] ?? '';
    if (how === 'secret') value.split(',').forEach((part) => found.add(part.trim()));
    if (how === 'url')
      splitUrls(variable, value).forEach((url) => secretsOfUrl(url).forEach((s) => found.add(s)));
  }
  const long = [...found].filter((secret) => secret.length >= secretCharsMin);
  // Put the longest secrets first. One secret may contain another, and masking the shorter one
  // first would leave the rest of the longer one visible.
  return long.sort((a, b) => b.length - a.length);
}

function secretsOfUrl(url: string): string[] {
  const password = CREDENTIALS.exec(maskParameters(url))?.[3] ?? '';
  const parameters = [...url.matchAll(PASSWORD_PARAMETER)].map(([, , value = '']) => value);
  return [password, ...parameters].flatMap((secret) => [secret, decodeUrlComponent(secret)]);
}

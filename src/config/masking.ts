import { decodeUrlComponent } from '@metad/foundation';
import {
  URL_CREDENTIALS_PATTERN,
  SECRET_MASK,
  maskedUrl,
  PASSWORD_PARAMETER_PATTERN,
} from './masked-url.js';
import { SECRET_SETTINGS } from './secrets.js';
import type { EnvironmentVariable } from './configuration.js';

const MASKED: Partial<Readonly<Record<EnvironmentVariable, 'secret' | 'url'>>> = SECRET_SETTINGS;

/**
 * Minimum length of a secret that is removed from log lines, because a shorter one could match
 * ordinary words. A password in a URL is masked at any length.
 */
const secretCharsMin = 8;

/** Returns a setting's value with its secrets masked, for display. */
export function maskSecretsInSetting(variable: EnvironmentVariable, value: string): string {
  const how = MASKED[variable];
  if (how === 'secret') return value === '' ? '' : SECRET_MASK;
  return how === 'url' ? maskedUrl(value) : value;
}

/** Returns all secrets in the environment, so that the logger can remove them from its output. */
export function collectSecrets(
  environment: Readonly<Record<string, string | undefined>>,
): string[] {
  const found = new Set<string>();
  for (const [variable, how] of Object.entries(MASKED)) {
    const value = environment[variable] ?? '';
    if (how === 'secret') value.split(',').forEach((part) => found.add(part.trim()));
    if (how === 'url')
      value.split(',').forEach((url) => secretsOfUrl(url).forEach((s) => found.add(s)));
  }
  const long = [...found].filter((secret) => secret.length >= secretCharsMin);
  // Put the longest secrets first. One secret may contain another, and masking the shorter one
  // first would leave the rest of the longer one visible.
  return long.sort((a, b) => b.length - a.length);
}

function secretsOfUrl(url: string): string[] {
  const secrets: string[] = [];
  for (const [, who = ''] of url.matchAll(URL_CREDENTIALS_PATTERN)) {
    const [user = '', ...rest] = who.split(':');
    secrets.push(rest.length === 0 ? user : rest.join(':'));
  }
  for (const [parameter] of url.matchAll(PASSWORD_PARAMETER_PATTERN)) {
    secrets.push(parameter.slice(parameter.indexOf('=') + 1));
  }
  return secrets.flatMap((secret) => [secret, decodeUrlComponent(secret)]);
}

import { decodeUrlComponent } from '@metad/foundation';
import { maskUrl, SECRET_MASK } from './masked-url.js';
import { SECRET_SETTINGS } from './secrets.js';
import type { EnvironmentVariable } from './configuration.js';

const MASKED: Partial<Readonly<Record<EnvironmentVariable, 'secret' | 'url'>>> = {
  ...SECRET_SETTINGS,
  METAD_OIDC_ISSUER: 'url',
  OTEL_EXPORTER_OTLP_ENDPOINT: 'url',
};

/**
 * Minimum length of a secret that is removed from log lines, because a shorter one could match
 * ordinary words. A password in a URL is masked at any length.
 */
const secretCharsMin = 8;

/** Returns a setting's value with its secrets masked, for display. */
export function maskSecretsInSetting(variable: EnvironmentVariable, value: string): string {
  const how = MASKED[variable];
  if (how === 'secret') return value === '' ? '' : SECRET_MASK;
  if (how === undefined) return value;
  return splitUrls(variable, value)
    .map((url) => maskUrl(url))
    .join(',');
}

/** Only the brokers' URLs are lists. In any other URL, a comma may be part of the password. */
const splitUrls = (variable: string, value: string): string[] =>
  variable.endsWith('NATS_URL') ? value.split(',') : [value];

/** Returns all secrets in the environment, so that the logger can remove them from its output. */
export function collectSecrets(
  environment: Readonly<Record<string, string | undefined>>,
): string[] {
  const found = new Set<string>();
  for (const [variable, how] of Object.entries(MASKED)) {
    const value = environment[variable] ?? '';
    if (how === 'secret') value.split(',').forEach((part) => found.add(part.trim()));
    if (how !== 'url') continue;
    for (const url of splitUrls(variable, value))
      maskUrl(url, (secret) => found.add(secret).add(decodeUrlComponent(secret)));
  }
  const long = [...found].filter((secret) => secret.length >= secretCharsMin);
  // Put the longest secrets first. One secret may contain another, and masking the shorter one
  // first would leave the rest of the longer one visible.
  return long.sort((a, b) => b.length - a.length);
}

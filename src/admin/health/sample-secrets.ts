// The secrets that any release has published in its samples or its manual. Never remove one.
// The node secrets are in libs/settings/src/node-secret.ts.
import { FieldKey } from '@metad/kinds/rules';
import { hashToken, type TokenEntry } from '@metad/settings/tokens-file.js';

const PLACEHOLDER = /^change-me/i;
const PASSWORDS = ['metad', 'secret'];
const FIELD_KEY_ID = new FieldKey(Buffer.from('public key for development only.')).id;
const TOKEN_HASHES = [
  'metad_development_token_of_prometheus_0001',
  'metad_development_token_of_an_operator_01',
].map(hashToken);

export const isSampleFieldKey = ({ id }: FieldKey): boolean => id === FIELD_KEY_ID;

export const isSampleToken = ({ hash }: TokenEntry): boolean =>
  TOKEN_HASHES.some((sample) => sample.equals(hash));

/** `URL` cannot parse the address, because it may list several hosts. */
export function hasSamplePassword(url: string): boolean {
  const [, password = ''] =
    /[?&]password=([^&]*)/.exec(url) ?? /\/\/[^:/]*:([^/]*)@/.exec(url) ?? [];
  return PLACEHOLDER.test(password) || PASSWORDS.includes(password);
}

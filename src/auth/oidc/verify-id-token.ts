import { userDisplayName } from '../browser/person-name.js';
import { jwtVerify } from 'jose';
import type { OpenIdProvider } from './open-id-provider.js';

/**
 * The signature algorithms accepted for ID tokens, all asymmetric. Accepting `none` would allow
 * unsigned tokens. Accepting HMAC would let an attacker sign tokens with the provider's public key.
 */
const ALGORITHMS = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
  'Ed25519',
];
const clockToleranceSeconds = 30;
const tokenCharsMax = 12 * 1024;
const groupsMax = 1_000;

/** A user whose ID token has been verified. */
interface AuthenticatedUser {
  readonly name: string;
  readonly groups: readonly string[];
  /** When the token expires, in milliseconds since the epoch. */
  readonly expiresAt: number;
}

/**
 * Verifies an OpenID ID token and returns its user. Throws if the token is invalid. Callers may log
 * the error but must not send it to the client, because the details would help an attacker to forge
 * tokens.
 */
export async function verifyIdToken(
  token: string,
  provider: OpenIdProvider,
  now: number,
): Promise<AuthenticatedUser> {
  if (token.length > tokenCharsMax)
    throw new Error(`the token is longer than ${tokenCharsMax} characters`);
  const { issuer, clientId, groupsClaim } = provider.settings;
  const { payload } = await jwtVerify(token, provider.keyOf, {
    issuer,
    audience: clientId,
    algorithms: ALGORITHMS,
    clockTolerance: clockToleranceSeconds,
    currentDate: new Date(now),
    requiredClaims: ['sub', 'exp'],
  });
  const groups = [payload[groupsClaim]].flat().filter((group) => typeof group === 'string');
  return {
    name: userDisplayName(payload),
    groups: groups.slice(0, groupsMax),
    expiresAt: ((payload.exp ?? 0) + clockToleranceSeconds) * 1_000,
  };
}

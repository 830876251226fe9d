import { userDisplayName } from '../browser/person-name.js';
import { decodeJwt, jwtVerify, UnsecuredJWT, type JWTVerifyGetKey } from 'jose';
import { parseJson } from '@metad/foundation';
import { readGroupsClaim } from './groups-claim.js';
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

/** A user whose ID token has been verified. */
interface AuthenticatedUser {
  readonly name: string;
  /** Null if the token lacks the groups claim. */
  readonly groups: readonly string[] | null;
  /** When the token expires, in milliseconds since the epoch. */
  readonly expiresAt: number;
}

/**
 * Verifies an OpenID ID token and returns its user. Throws if the token is invalid. Callers may log
 * the error but must not send it to the client, because the details would help an attacker to forge
 * tokens. A KeysUnavailableError means that the token may be valid.
 */
export async function verifyIdToken(
  token: string,
  provider: OpenIdProvider,
  now: number,
): Promise<AuthenticatedUser> {
  if (token.length > tokenCharsMax)
    throw new Error(`the token is longer than ${tokenCharsMax} characters`);
  const { issuer, clientId, audiences = [], groupsClaim } = provider.settings;
  const rules = {
    issuer,
    audience: [clientId, ...audiences],
    algorithms: ALGORITHMS,
    clockTolerance: clockToleranceSeconds,
    currentDate: new Date(now),
    requiredClaims: ['sub', 'exp'],
  };
  const findKey: JWTVerifyGetKey = async (header) => {
    const claims = decodeJwt(token);
    try {
      return await provider.findKey(header, claims.iat);
    } catch (error) {
      // No key makes an expired or foreign token valid, so an error in the claims takes precedence.
      UnsecuredJWT.decode(new UnsecuredJWT(claims).encode(), rules);
      throw error;
    }
  };
  const { payload } = await jwtVerify(token, findKey, rules);
  return {
    name: userDisplayName(payload),
    groups: readGroupsClaim(parseClaims(token), groupsClaim),
    expiresAt: ((payload.exp ?? 0) + clockToleranceSeconds) * 1_000,
  };
}

/**
 * Parses the claims of a verified token again, because `jose` uses the global `JSON.parse`, which may
 * misread the name of a claim such as `https:\/\/example.com\/groups`.
 */
function parseClaims(token: string): object {
  const [, claims = ''] = token.split('.');
  return parseJson(new TextDecoder().decode(Buffer.from(claims, 'base64url'))) as object;
}

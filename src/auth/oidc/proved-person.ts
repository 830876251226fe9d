import { personName } from '../browser/person-name.js';
import { jwtVerify } from 'jose';
import type { OpenIdProvider } from './open-id-provider.js';

/** Keys that are public cannot sign with these: `none` and the HMACs are not among them. */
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

/** Somebody for whom the provider has vouched. */
interface ProvedPerson {
  readonly name: string;
  readonly groups: readonly string[];
  /** Milliseconds since the epoch. */
  readonly expiresAt: number;
}

/** Rejects with the reason, which is for the log: it would help who forges. */
export async function provePerson(
  token: string,
  provider: OpenIdProvider,
  now: number,
): Promise<ProvedPerson> {
  if (token.length > tokenCharsMax) throw new Error(`it is longer than ${tokenCharsMax}`);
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
    name: personName(payload),
    groups: groups.slice(0, groupsMax),
    expiresAt: ((payload.exp ?? 0) + clockToleranceSeconds) * 1_000,
  };
}

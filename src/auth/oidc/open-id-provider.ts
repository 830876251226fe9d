import type { SignInSettings } from '../browser/sign-in.js';
import { createLocalJWKSet, errors, type CryptoKey, type JWSHeaderParameters } from 'jose';
import { z } from 'zod';
import { isHttpsOrLoopbackUrl } from '@metad/settings/loopback.js';
import { readSecret } from '@metad/settings/secrets.js';
import { fetchJsonWithLimits } from './bounded-json.js';

/**
 * Minimum interval between refreshes of the OpenID provider's signing keys. The limit keeps tokens
 * with unknown key ids from flooding the provider with requests.
 */
const refreshIntervalMsMin = 10_000;
/** Minimum interval after a failed refresh. It is shorter, because valid tokens may be waiting. */
const retryIntervalMsMin = 1_000;
/** Age at which cached signing keys are refreshed, so that withdrawn keys stop being accepted. */
const keysAgeMsMax = 600_000;
const SCOPES = ['openid', 'profile', 'email', 'groups'];

const endpoint = z.string().max(2_048).refine(isHttpsOrLoopbackUrl, 'must be an https URL');
/**
 * Kubernetes issuers omit the sign-in endpoints or give a URN as a placeholder. The dashboard then
 * offers no sign-in, but tokens are still verified.
 */
const signInEndpoint = z
  .union([
    endpoint,
    z
      .string()
      .startsWith('urn:')
      .transform(() => null),
  ])
  .nullish();
const descriptionSchema = z.object({
  issuer: z.string(),
  authorization_endpoint: signInEndpoint,
  token_endpoint: signInEndpoint,
  jwks_uri: endpoint,
  scopes_supported: z.array(z.string()).default(SCOPES.slice(0, 3)),
});
const keysSchema = z.object({ keys: z.array(z.looseObject({ kty: z.string() })).max(100) });

interface OpenIdSettings {
  /** The issuer URL, exactly as it appears in the `iss` claim of tokens. */
  readonly issuer: string;
  /** The OAuth client id, which is also an accepted audience. */
  readonly clientId: string;
  /** The audiences that are accepted besides the client id. */
  readonly audiences?: readonly string[];
  readonly groupsClaim: string;
  /** Whether the dashboard requests the scope `offline_access` to obtain a refresh token. */
  readonly requestsOfflineAccess?: boolean;
  /** A file with the bearer token that the provider requires for its discovery document and keys. */
  readonly discoveryTokenFile?: string | null;
}

interface DiscoveryResult {
  readonly signIn: SignInSettings | null;
  readonly keyOf: ReturnType<typeof createLocalJWKSet>;
  readonly at: number;
}

/** A token may be valid, but cannot be verified until the provider's keys have been fetched. */
export class KeysUnavailableError extends Error {
  override readonly name = 'KeysUnavailableError';
  constructor(
    reason: string,
    readonly retryAfterMs: number,
  ) {
    super(`the current signing keys of the OpenID provider have not been fetched: ${reason}`);
  }
}

/**
 * Caches the discovery document and signing keys of an OpenID provider. A request waits for the
 * provider only if its token uses an unknown key. While the provider is unreachable, the cached
 * keys remain valid.
 */
export class OpenIdProvider {
  private known: DiscoveryResult | null = null;
  private asking: Promise<void> | null = null;
  private askedAt = -Infinity;
  private trouble: string | null = null;

  constructor(
    readonly settings: OpenIdSettings,
    /** Called with the reason when the provider becomes unreachable, and with null on recovery. */
    private readonly onTrouble: (reason: string | null) => void,
    private readonly now: () => number = Date.now,
  ) {}

  /** True once discovery has succeeded. */
  get isDiscovered(): boolean {
    return this.known !== null;
  }

  /** The provider's sign-in settings, or null if it offers no sign-in or is not discovered yet. */
  get signIn(): SignInSettings | null {
    return this.known?.signIn ?? null;
  }

  /**
   * Returns the public key that verifies a token. If the key is not cached, the keys are fetched
   * again, because the OpenID provider may have added one. Throws a KeysUnavailableError if that
   * cannot be ruled out at the moment.
   */
  async findKey(header: JWSHeaderParameters, issuedAtSeconds = Infinity): Promise<CryptoKey> {
    const cached = this.known;
    if (cached !== null) {
      if (this.now() - cached.at > keysAgeMsMax) void this.refresh();
      try {
        return await cached.keyOf(header);
      } catch (error) {
        if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      }
    }
    await this.refresh();
    const { known, trouble } = this;
    if (known !== null && trouble === null) {
      const isNewerThanToken = known !== cached || Math.floor(known.at / 1_000) > issuedAtSeconds;
      if (isNewerThanToken) return known.keyOf(header);
    }
    throw new KeysUnavailableError(
      trouble ?? 'no applicable key is cached, and the next refresh is not due yet',
      Math.max(this.nextRefreshAt - this.now(), retryIntervalMsMin),
    );
  }

  /** Refreshes the discovery document and keys, unless it is too early. Resolves even on failure. */
  refresh(): Promise<void> {
    if (this.asking !== null) return this.asking;
    if (this.now() < this.nextRefreshAt) return Promise.resolve();
    this.askedAt = this.now();
    this.asking = this.discover()
      .then(
        () => this.reportStatus(null),
        (error: Error) =>
          this.reportStatus(String((error.cause as Error | undefined) ?? error.message)),
      )
      .finally(() => (this.asking = null));
    return this.asking;
  }

  private get nextRefreshAt(): number {
    return this.askedAt + (this.trouble === null ? refreshIntervalMsMin : retryIntervalMsMin);
  }

  private async discover(): Promise<void> {
    const { issuer, clientId, requestsOfflineAccess, discoveryTokenFile } = this.settings;
    const bearerToken = discoveryTokenFile ? readDiscoveryToken(discoveryTokenFile) : null;
    const place = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const found = descriptionSchema.parse(await fetchJsonWithLimits(place, bearerToken));
    if (found.issuer !== issuer)
      throw new Error(`the provider reports a different issuer: ${found.issuer.slice(0, 200)}`);
    const keys = keysSchema.parse(await fetchJsonWithLimits(found.jwks_uri, bearerToken));
    const { authorization_endpoint: authorize, token_endpoint: token } = found;
    const scopes = SCOPES.filter((scope) => found.scopes_supported.includes(scope));
    if (requestsOfflineAccess) scopes.push('offline_access');
    const signIn =
      authorize && token ? { clientId, authorize, token, scope: scopes.join(' ') } : null;
    this.known = { signIn, keyOf: createLocalJWKSet(keys), at: this.now() };
  }

  private reportStatus(trouble: string | null): void {
    if (trouble !== this.trouble) this.onTrouble(trouble);
    this.trouble = trouble;
  }
}

/** Reads and validates the token, because `fetch` quotes an invalid header in its error message. */
function readDiscoveryToken(path: string): string {
  const token = readSecret(path);
  if (!/^[\x21-\x7e]+$/.test(token)) throw new Error(`${path} must contain one bearer token`);
  return token;
}

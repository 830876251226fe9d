import type { SignInSettings } from '../browser/sign-in.js';
import { createLocalJWKSet, errors, type JWTVerifyGetKey } from 'jose';
import { z } from 'zod';
import { isHttpsOrLoopbackUrl } from '../../config/loopback.js';
import { fetchJsonWithLimits } from './bounded-json.js';

/**
 * Minimum interval between refreshes of the OpenID provider's signing keys. The limit keeps tokens
 * with unknown key ids from flooding the provider with requests.
 */
const refreshIntervalMsMin = 10_000;
/** Age at which cached signing keys are refreshed, so that withdrawn keys stop being accepted. */
const keysAgeMsMax = 600_000;
const SCOPES = ['openid', 'profile', 'email', 'groups'];

const endpoint = z.string().max(2_048).refine(isHttpsOrLoopbackUrl, 'must be an https URL');
const descriptionSchema = z.object({
  issuer: z.string(),
  authorization_endpoint: endpoint,
  token_endpoint: endpoint,
  jwks_uri: endpoint,
  scopes_supported: z.array(z.string()).default(SCOPES.slice(0, 3)),
});
const keysSchema = z.object({ keys: z.array(z.looseObject({ kty: z.string() })).max(100) });

interface OpenIdSettings {
  /** The issuer URL, exactly as it appears in the `iss` claim of tokens. */
  readonly issuer: string;
  /** The OAuth client id, which must be in the audience of every token. */
  readonly clientId: string;
  readonly groupsClaim: string;
}

interface DiscoveryResult {
  readonly signIn: SignInSettings;
  readonly keyOf: JWTVerifyGetKey;
  readonly at: number;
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

  /** The provider's sign-in settings, or null until discovery has succeeded once. */
  get signIn(): SignInSettings | null {
    return this.known?.signIn ?? null;
  }

  /**
   * Returns the public key that verifies a token. If the key is not cached, the keys are fetched
   * again, because the OpenID provider may have added one.
   */
  readonly keyOf: JWTVerifyGetKey = async (header, token) => {
    if (this.known === null) await this.refresh();
    else if (this.now() - this.known.at > keysAgeMsMax) void this.refresh();
    const { known } = this;
    if (known === null)
      throw new Error('the signing keys of the OpenID provider have not been fetched yet');
    try {
      return await known.keyOf(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      await this.refresh();
      return (this.known ?? known).keyOf(header, token);
    }
  };

  /** Refreshes the discovery document and keys, at most once per 10 s. Resolves even on failure. */
  refresh(): Promise<void> {
    if (this.asking !== null) return this.asking;
    if (this.now() - this.askedAt < refreshIntervalMsMin) return Promise.resolve();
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

  private async discover(): Promise<void> {
    const { issuer, clientId } = this.settings;
    const place = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const found = descriptionSchema.parse(await fetchJsonWithLimits(place));
    if (found.issuer !== issuer)
      throw new Error(`the provider reports a different issuer: ${found.issuer.slice(0, 200)}`);
    const keys = keysSchema.parse(await fetchJsonWithLimits(found.jwks_uri));
    const signIn = {
      clientId,
      authorize: found.authorization_endpoint,
      token: found.token_endpoint,
      scope: SCOPES.filter((scope) => found.scopes_supported.includes(scope)).join(' '),
    };
    this.known = { signIn, keyOf: createLocalJWKSet(keys), at: this.now() };
  }

  private reportStatus(trouble: string | null): void {
    if (trouble !== this.trouble) this.onTrouble(trouble);
    this.trouble = trouble;
  }
}

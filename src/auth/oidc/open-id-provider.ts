import type { SignInFacts } from '../browser/sign-in.js';
import { createLocalJWKSet, errors, type JWTVerifyGetKey } from 'jose';
import { z } from 'zod';
import { isSafeUrl } from '../../config/loopback.js';
import { boundedJson } from './bounded-json.js';

/** However many strange tokens come: the provider is asked no more often. */
const askEveryMs = 10_000;
/** Keys that the provider has withdrawn are good for no longer, while it answers. */
const keysAgeMsMax = 600_000;
const SCOPES = ['openid', 'profile', 'email', 'groups'];

const endpoint = z.string().max(2_048).refine(isSafeUrl, 'must be an https URL');
const descriptionSchema = z.object({
  issuer: z.string(),
  authorization_endpoint: endpoint,
  token_endpoint: endpoint,
  jwks_uri: endpoint,
  scopes_supported: z.array(z.string()).default(SCOPES.slice(0, 3)),
});
const keysSchema = z.object({ keys: z.array(z.looseObject({ kty: z.string() })).max(100) });

interface OpenIdSettings {
  /** As it stands in tokens, to the letter. */
  readonly issuer: string;
  /** Whom tokens must be meant for. */
  readonly clientId: string;
  readonly groupsClaim: string;
}

interface Known {
  readonly signIn: SignInFacts;
  readonly keyOf: JWTVerifyGetKey;
  readonly at: number;
}

/**
 * What an OpenID provider says of itself, and its keys. Nobody waits for it but those whose key is
 * not known yet; when it does not answer, what was known stays in force.
 */
export class OpenIdProvider {
  private known: Known | null = null;
  private asking: Promise<void> | null = null;
  private askedAt = -Infinity;
  private trouble: string | null = null;

  constructor(
    readonly settings: OpenIdSettings,
    /** Called when it stops answering, with the reason, and with null when it answers again. */
    private readonly onTrouble: (reason: string | null) => void,
    private readonly now: () => number = Date.now,
  ) {}

  /** Where people sign in; null until the provider has answered once. */
  get signIn(): SignInFacts | null {
    return this.known?.signIn ?? null;
  }

  /** The key that a token names. An unknown one may be new: then the provider is asked again. */
  readonly keyOf: JWTVerifyGetKey = async (header, token) => {
    if (this.known === null) await this.ask();
    else if (this.now() - this.known.at > keysAgeMsMax) void this.ask();
    const { known } = this;
    if (known === null) throw new Error('the keys of the provider are not known');
    try {
      return await known.keyOf(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      await this.ask();
      return (this.known ?? known).keyOf(header, token);
    }
  };

  /** Resolves when it has answered, or has not; at once when it was asked a moment ago. */
  ask(): Promise<void> {
    if (this.asking !== null) return this.asking;
    if (this.now() - this.askedAt < askEveryMs) return Promise.resolve();
    this.askedAt = this.now();
    this.asking = this.learn()
      .then(
        () => this.tell(null),
        (error: Error) => this.tell(String((error.cause as Error | undefined) ?? error.message)),
      )
      .finally(() => (this.asking = null));
    return this.asking;
  }

  private async learn(): Promise<void> {
    const { issuer, clientId } = this.settings;
    const place = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const found = descriptionSchema.parse(await boundedJson(place));
    if (found.issuer !== issuer) throw new Error(`it calls itself ${found.issuer.slice(0, 200)}`);
    const keys = keysSchema.parse(await boundedJson(found.jwks_uri));
    const signIn = {
      clientId,
      authorize: found.authorization_endpoint,
      token: found.token_endpoint,
      scope: SCOPES.filter((scope) => found.scopes_supported.includes(scope)).join(' '),
    };
    this.known = { signIn, keyOf: createLocalJWKSet(keys), at: this.now() };
  }

  private tell(trouble: string | null): void {
    if (trouble !== this.trouble) this.onTrouble(trouble);
    this.trouble = trouble;
  }
}

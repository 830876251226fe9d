import type { OpenIdProvider } from '../oidc/open-id-provider.js';
import { verifyIdToken } from '../oidc/verify-id-token.js';
import type { TokenStore } from './token-store.js';
import type { AccessRight } from '@metad/settings/tokens-file.js';

/** The authenticated sender of a bearer token: a named API token or a signed-in user. */
export interface TokenHolder {
  readonly kind: 'token' | 'person';
  readonly name: string;
  /** The name of the groups claim, if the caller's ID token lacks it. */
  readonly missingClaim?: string;
  /**
   * Returns the caller's current access rights. The list is empty once the caller's token has
   * expired or been revoked.
   */
  readonly rights: () => readonly AccessRight[];
}

const signed = /^ey[\w-]+\.[\w-]+\.[\w-]*$/;

/** Authenticates bearer tokens, against the tokens file or as OpenID ID tokens. */
export class BearerTokenAuthenticator {
  constructor(
    private readonly tokenStore: TokenStore,
    private readonly provider: OpenIdProvider | null,
    private readonly now: () => number,
  ) {}

  /**
   * Returns the API token or signed-in user that a bearer token identifies. Throws if the token is
   * invalid. Callers may log the error but must not send it to the client.
   */
  async find(given: string): Promise<TokenHolder> {
    const { tokenStore: book, provider, now } = this;
    const entry = book.find(given);
    if (entry !== null) {
      const rights = () => [book.find(given)].filter((found) => found !== null);
      return { kind: 'token', name: entry.name, rights };
    }
    if (provider === null || !signed.test(given))
      throw new Error('the tokens file has no valid entry for this token');
    const { name, groups, expiresAt } = await verifyIdToken(given, provider, now());
    if (groups === null)
      return {
        kind: 'person',
        name,
        rights: () => [],
        missingClaim: provider.settings.groupsClaim,
      };
    const rights = () => (now() < expiresAt ? book.rightsOf(groups) : []);
    return { kind: 'person', name, rights };
  }
}

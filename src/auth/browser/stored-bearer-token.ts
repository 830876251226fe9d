import { readUnverifiedClaims } from './person-name.js';
import type { TabStore } from './sign-in.js';
import {
  GrantRejectedError,
  requestTokens,
  type IssuedTokens,
  type TokenEndpoint,
} from './token-endpoint.js';

const TOKEN_KEY = 'metad-token';
const RENEWAL_KEY = 'metad-token-renewal';
/** The fraction of an ID token's lifetime after which the token is renewed. */
const renewalFraction = 0.75;
/** Minimum interval between scheduled renewals, whether they succeed or fail. */
const renewalIntervalMsMin = 5_000;

interface Renewal {
  readonly endpoint: TokenEndpoint;
  readonly refreshToken: string;
  /** When the ID token should be renewed, by the browser's clock. */
  readonly dueAt: number;
}

/**
 * The bearer token of a browser tab: an API token, or a user's ID token. An ID token can be renewed
 * if the OpenID provider issued a refresh token with it.
 */
export class StoredBearerToken {
  private renewing: Promise<void> | null = null;
  private attemptedAt = -Infinity;

  constructor(
    private readonly tab: TabStore,
    private readonly now: () => number = () => Date.now(),
  ) {}

  get isRenewable(): boolean {
    return this.readRenewal() !== null;
  }

  /** Returns the token, or an empty string if there is none. */
  get(): string {
    return this.tab.getItem(TOKEN_KEY) ?? '';
  }

  /** Stores a token that cannot be renewed. An empty string signs the user out. */
  set(token: string): void {
    this.tab.removeItem(RENEWAL_KEY);
    if (token === '') this.tab.removeItem(TOKEN_KEY);
    else this.tab.setItem(TOKEN_KEY, token);
  }

  /** Stores the tokens that the OpenID provider has just issued. */
  setIssued(endpoint: TokenEndpoint, { idToken, refreshToken }: IssuedTokens): void {
    this.set(idToken);
    if (refreshToken === null) return;
    // Only the lifetime is taken from the token, because the browser's clock may be wrong.
    const { exp, iat = this.now() / 1_000 } = readUnverifiedClaims(idToken);
    const dueAt = this.now() + (Number(exp) - Number(iat)) * 1_000 * renewalFraction;
    const renewal: Renewal = { endpoint, refreshToken, dueAt };
    this.tab.setItem(RENEWAL_KEY, JSON.stringify(renewal));
  }

  /** Renews the ID token if it expires soon. Never rejects, because a later call tries again. */
  async renewIfDue(): Promise<void> {
    const dueAt = this.readRenewal()?.dueAt ?? Infinity;
    if (this.now() < Math.max(dueAt, this.attemptedAt + renewalIntervalMsMin)) return;
    await this.renew().catch(() => undefined);
  }

  /**
   * Renews the ID token, and rejects if the OpenID provider is unavailable. If the provider refuses,
   * the ID token is kept but is no longer renewable. Concurrent calls share one request, because a
   * provider may end the session when a refresh token is used twice.
   */
  renew(): Promise<void> {
    this.renewing ??= this.redeemRefreshToken().finally(() => (this.renewing = null));
    return this.renewing;
  }

  private async redeemRefreshToken(): Promise<void> {
    const renewal = this.readRenewal();
    if (renewal === null) return;
    this.attemptedAt = this.now();
    const { endpoint, refreshToken } = renewal;
    const grant = { grant_type: 'refresh_token', refresh_token: refreshToken };
    const issued = await requestTokens(endpoint, grant).catch((error: unknown) => {
      if (error instanceof GrantRejectedError) return null;
      throw error;
    });
    // The user may have signed out during the request.
    if (this.readRenewal()?.refreshToken !== refreshToken) return;
    if (issued === null) this.tab.removeItem(RENEWAL_KEY);
    else this.setIssued(endpoint, { ...issued, refreshToken: issued.refreshToken ?? refreshToken });
  }

  private readRenewal(): Renewal | null {
    return JSON.parse(this.tab.getItem(RENEWAL_KEY) ?? 'null') as Renewal | null;
  }
}

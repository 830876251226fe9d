import { requestTokens, type IssuedTokens, type TokenEndpoint } from './token-endpoint.js';

/** The OpenID provider settings that the dashboard needs for sign-in. None of them is secret. */
export interface SignInSettings extends TokenEndpoint {
  /** The URL of the OpenID provider's authorization endpoint. */
  readonly authorize: string;
  readonly scope: string;
}

/** The sign-in options that a node sends to the dashboard. */
export interface SignInOptions {
  /** Null if no OpenID provider is configured, or it offers no sign-in or has never responded. */
  readonly signIn: SignInSettings | null;
  /** True if an OpenID provider is configured but has never responded. */
  readonly isAway: boolean;
}

/** The parts of `window.location` that sign-in uses, so that tests can replace them. */
interface PageLocation {
  readonly origin: string;
  readonly search: string;
  readonly hash: string;
}

/** The `sessionStorage` methods that sign-in uses, so that tests can replace them. */
export interface TabStore {
  getItem(key: string): string | null;
  setItem(key: string, value: string): void;
  removeItem(key: string): void;
}

interface PendingSignIn {
  readonly state: string;
  readonly verifier: string;
  readonly hash: string;
}

const KEY = 'metad-sign-in';

const toBase64Url = (bytes: Uint8Array): string =>
  btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');

const randomToken = (): string => toBase64Url(crypto.getRandomValues(new Uint8Array(32)));

/**
 * Returns the OAuth redirect URI, which is always the dashboard's root URL. OpenID providers accept
 * only a URI that exactly matches a registered one.
 */
const returnTo = ({ origin }: PageLocation): string => `${origin}/`;

/**
 * Starts the authorization code flow with PKCE (RFC 7636) as a public client. Resolves with the URL
 * to send the browser to. When the browser returns, call `completeSignIn`.
 */
export async function beginSignIn(
  facts: SignInSettings,
  page: PageLocation,
  tab: TabStore,
): Promise<string> {
  // Browsers provide `crypto.subtle` only to pages loaded over HTTPS or from localhost.
  if ((crypto as { subtle?: unknown }).subtle === undefined)
    throw new Error('signing in requires HTTPS');
  const pending: PendingSignIn = { state: randomToken(), verifier: randomToken(), hash: page.hash };
  tab.setItem(KEY, JSON.stringify(pending));
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(pending.verifier));
  const url = new URL(facts.authorize);
  const asked = {
    response_type: 'code',
    client_id: facts.clientId,
    scope: facts.scope,
    redirect_uri: returnTo(page),
    state: pending.state,
    code_challenge: toBase64Url(new Uint8Array(digest)),
    code_challenge_method: 'S256',
    // Providers may ignore `offline_access` without this prompt (OpenID Connect Core, section 11).
    ...(facts.scope.split(' ').includes('offline_access') && { prompt: 'consent' }),
  };
  for (const [name, value] of Object.entries(asked)) url.searchParams.set(name, value);
  return url.href;
}

/**
 * Exchanges the authorization code in the page's URL for tokens. Resolves with the tokens and
 * the URL fragment from before sign-in. Rejects if this tab did not start the sign-in.
 */
export async function completeSignIn(
  facts: SignInSettings,
  page: PageLocation,
  tab: TabStore,
): Promise<{ readonly tokens: IssuedTokens; readonly hash: string }> {
  const answer = new URLSearchParams(page.search);
  const { state, verifier, hash } = JSON.parse(tab.getItem(KEY) ?? '{}') as Partial<PendingSignIn>;
  tab.removeItem(KEY);
  if (verifier === undefined || state !== answer.get('state')) {
    throw new Error('this sign-in was not started in this tab; sign in again');
  }
  const code = answer.get('code');
  if (code === null)
    throw new Error(
      `the OpenID provider rejected the sign-in: ${answer.get('error') ?? 'no reason'}`,
    );
  const tokens = await requestTokens(facts, {
    grant_type: 'authorization_code',
    code,
    redirect_uri: returnTo(page),
    code_verifier: verifier,
  });
  return { tokens, hash: hash ?? '' };
}

/** What a node tells its page about the provider. Nothing of it is secret. */
export interface SignInFacts {
  readonly clientId: string;
  /** Where the browser goes, and where the page then gets its token. */
  readonly authorize: string;
  readonly token: string;
  readonly scope: string;
}

/** What a node offers its page. */
export interface SignInOffer {
  /** Null where people have no provider, or none that has ever answered. */
  readonly signIn: SignInFacts | null;
  readonly isAway: boolean;
}

/** `location`, or what a test puts in its place. */
interface PagePlace {
  readonly origin: string;
  readonly search: string;
  readonly hash: string;
}

/** `sessionStorage`: it outlives the way to the provider and back, and ends with the tab. */
interface TabStore {
  getItem(key: string): string | null;
  setItem(key: string, value: string): void;
  removeItem(key: string): void;
}

interface Departure {
  readonly state: string;
  readonly verifier: string;
  readonly hash: string;
}

const KEY = 'metad-sign-in';
const timeoutMs = 15_000;

const encoded = (bytes: Uint8Array): string =>
  btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');

const chance = (): string => encoded(crypto.getRandomValues(new Uint8Array(32)));

/** With the page's own address alone: a provider compares it to the letter. */
const returnTo = ({ origin }: PagePlace): string => `${origin}/`;

/**
 * The authorization code flow with PKCE (RFC 7636), as a client without a secret. Resolves with the
 * address that the browser must go to; it comes back with an answer for `arrive`.
 */
export async function leave(facts: SignInFacts, page: PagePlace, tab: TabStore): Promise<string> {
  // Browsers keep it from pages that came over the network in clear.
  if ((crypto as { subtle?: unknown }).subtle === undefined)
    throw new Error('signing in needs HTTPS');
  const departure: Departure = { state: chance(), verifier: chance(), hash: page.hash };
  tab.setItem(KEY, JSON.stringify(departure));
  const digest = await crypto.subtle.digest(
    'SHA-256',
    new TextEncoder().encode(departure.verifier),
  );
  const url = new URL(facts.authorize);
  const asked = {
    response_type: 'code',
    client_id: facts.clientId,
    scope: facts.scope,
    redirect_uri: returnTo(page),
    state: departure.state,
    code_challenge: encoded(new Uint8Array(digest)),
    code_challenge_method: 'S256',
  };
  for (const [name, value] of Object.entries(asked)) url.searchParams.set(name, value);
  return url.href;
}

/**
 * Takes the provider's answer from the page's address. Resolves with the token and with where the
 * page was. Rejects an answer that this tab did not ask for.
 */
export async function arrive(
  facts: SignInFacts,
  page: PagePlace,
  tab: TabStore,
): Promise<{ readonly token: string; readonly hash: string }> {
  const answer = new URLSearchParams(page.search);
  const { state, verifier, hash } = JSON.parse(tab.getItem(KEY) ?? '{}') as Partial<Departure>;
  tab.removeItem(KEY);
  if (verifier === undefined || state !== answer.get('state')) {
    throw new Error('this tab has not asked to sign in');
  }
  const code = answer.get('code');
  if (code === null) throw new Error(`the provider refuses: ${answer.get('error') ?? 'no reason'}`);
  const body = new URLSearchParams({
    grant_type: 'authorization_code',
    client_id: facts.clientId,
    code,
    redirect_uri: returnTo(page),
    code_verifier: verifier,
  });
  const signal = AbortSignal.timeout(timeoutMs);
  const response = await fetch(facts.token, { method: 'POST', body, signal });
  const { id_token: token } = (await response.json()) as { id_token?: unknown };
  if (typeof token !== 'string') throw new Error(`the provider gives no token: ${response.status}`);
  return { token, hash: hash ?? '' };
}

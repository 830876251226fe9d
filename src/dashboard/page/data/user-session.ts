import { completeSignIn, beginSignIn, type SignInOptions } from '../../../auth/browser/sign-in.js';
import { readUserNameFromToken } from '../../../auth/browser/person-name.js';
import { storedBearerToken } from './api.js';

const providerPollMs = 2_000;

let offered: SignInOptions = { signIn: null, isAway: false };

/** Returns the sign-in options that the node has offered. */
export const signInOptions = (): SignInOptions => offered;

/** Returns the label of the sign-in button: the user's name, or a prompt to authenticate. */
export function signInButtonLabel(): string {
  const held = storedBearerToken.get();
  if (held === '') return offered.signIn === null ? 'Token' : 'Sign in';
  return readUserNameFromToken(held) ?? 'Token held';
}

/**
 * Starts sign-in by sending the browser to the OpenID provider. The dashboard loads again when the
 * provider redirects back.
 */
export async function signIn(): Promise<void> {
  if (offered.signIn === null) return;
  const { origin, search, pathname, hash } = location;
  const place = { origin, search, hash: `${pathname.slice(1)}${hash}` };
  location.assign(await beginSignIn(offered.signIn, place, sessionStorage));
}

const fetchSignInOptions = async (): Promise<SignInOptions> =>
  (await (await fetch('/dashboard/sign-in.json')).json()) as SignInOptions;

/**
 * Reloads the page once the node has reached the OpenID provider, because the Content Security Policy
 * of a page that was loaded earlier forbids requests to the provider. A user who does not need the
 * provider is not interrupted.
 */
async function reloadWhenProviderReturns(): Promise<void> {
  while (offered.isAway) {
    await new Promise((resolve) => setTimeout(resolve, providerPollMs));
    offered = await fetchSignInOptions().catch(() => offered);
  }
  const needsProvider = storedBearerToken.get() === '' || storedBearerToken.isRenewable;
  if (offered.signIn !== null && needsProvider) location.reload();
}

/**
 * Loads the sign-in options and completes a pending sign-in. Runs before the first render, and
 * rejects if the sign-in fails.
 *
 * The page keeps a refresh token in `sessionStorage` too, and renews the ID token after three
 * quarters of its lifetime. If the provider is unreachable, the user stays signed in and the page
 * retries. A duplicated tab has the same refresh token, so a provider that rotates it may end both
 * sessions. After a sign-out, or within seconds of a revocation, the page removes all data and
 * closes its dialogs.
 */
export async function initializeSignIn(): Promise<void> {
  offered = await fetchSignInOptions();
  if (offered.isAway) void reloadWhenProviderReturns();
  if (offered.signIn === null || !location.search.includes('state=')) return;
  const { origin, search, hash } = location;
  // Remove the single-use authorization code from the address bar and the history.
  history.replaceState(null, '', `/${hash}`);
  const back = await completeSignIn(offered.signIn, { origin, search, hash }, sessionStorage);
  history.replaceState(null, '', `/${back.hash}`);
  storedBearerToken.setIssued(offered.signIn, back.tokens);
  // If the user started signing in on another page, such as /docs, the browser's address now points
  // there again. Reload to display that page.
  if (location.pathname !== '/') location.reload();
}

import { arrive, leave, type SignInOffer } from '../../../auth/browser/sign-in.js';
import { nameInToken } from '../../../auth/browser/person-name.js';
import { token } from './api.js';

let offered: SignInOffer = { signIn: null, isAway: false };

/** Whether and where people sign in, as of when the page was loaded. */
export const offer = (): SignInOffer => offered;

/** What the button says that asks for it. */
export function whoIsThere(): string {
  const held = token.get();
  if (held === '') return offered.signIn === null ? 'Token' : 'Sign in';
  return nameInToken(held) ?? 'Token held';
}

/** Goes to the provider, which sends the browser back to a new page. */
export async function signIn(): Promise<void> {
  if (offered.signIn === null) return;
  const { origin, search, pathname, hash } = location;
  const place = { origin, search, hash: `${pathname.slice(1)}${hash}` };
  location.assign(await leave(offered.signIn, place, sessionStorage));
}

/** Before anything is shown: takes what the provider has sent along. Rejects when it is no good. */
export async function welcome(): Promise<void> {
  offered = (await (await fetch('/dashboard/sign-in.json')).json()) as SignInOffer;
  if (offered.signIn === null || !location.search.includes('state=')) return;
  const { origin, search, hash } = location;
  history.replaceState(null, '', `/${hash}`); // The code is of no use again, and no one's to see.
  const back = await arrive(offered.signIn, { origin, search, hash }, sessionStorage);
  history.replaceState(null, '', `/${back.hash}`);
  token.set(back.token);
  if (location.pathname !== '/') location.reload(); // It was another page that asked.
}

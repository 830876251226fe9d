import { readUserNameFromToken } from '../../../auth/browser/person-name.js';
import { storedBearerToken } from '../data/api.js';
import type { DashboardConnection as LiveStream } from '../data/dashboard-connection.js';
import { signInOptions, signIn } from '../data/user-session.js';
import { Button, LabelledFormField } from '../parts/parts.js';
import { openDialog, type DialogOptions } from './dialog.js';

const WHY =
  'Enter a token if this node requires one. Administrative actions need an operator’s token.';
/** The page, which must discard its data after the user's token has changed. */
type Live = Pick<LiveStream, 'restart'>;
let open: HTMLDialogElement | null = null;

function use(value: string, live: Live): void {
  storedBearerToken.set(value);
  live.restart();
}

export const signOut = (live: Live): void => use('', live);

/** Closes every dialog except the one for signing in, which shows no data. */
export function closeOtherDialogs(): void {
  for (const dialog of document.querySelectorAll('dialog')) if (dialog !== open) dialog.close();
}

/** Returns the entered token. Throws if no node could accept it, or if no HTTP header could hold it. */
function readToken(form: FormData): string {
  const token = (form.get('token') as string).trim();
  if (token === '') throw new Error('Enter a token.');
  const [invalid] = /[^\x21-\x7e]|["']/u.exec(token) ?? [];
  if (invalid === undefined) return token;
  const code = invalid.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0');
  throw new Error(
    `A token cannot contain the character ${invalid} (U+${code}). Paste it without quotes or spaces.`,
  );
}

/**
 * Opens the dialog in which the user signs in or enters an API token, unless that dialog is already
 * open. `why` tells the user why authentication is needed.
 */
export function openSignInDialog(live: Live, why?: string): void {
  if (open?.open) return;
  const person = readUserNameFromToken(storedBearerToken.get());
  if (person !== null) open = openDialog(signedIn(person, live, why));
  else if (signInOptions().signIn !== null && storedBearerToken.get() === '')
    open = openDialog(signedOut(live, why));
  else open = openDialog(withToken(live, why));
}

const signedIn = (person: string, live: Live, why?: string): DialogOptions => ({
  title: `Signed in as ${person}`,
  lead: why ?? 'You have the permissions of the groups that you belong to.',
  content: !storedBearerToken.isRenewable && (
    <p class="muted small">
      This session has no refresh token, so it ends when its ID token expires.
    </p>
  ),
  cancel: 'Close',
  submit: 'Sign out',
  onSubmit: () => signOut(live),
});

const signedOut = (
  live: Live,
  why = 'Sign in to get the permissions of your groups.',
): DialogOptions => ({
  title: 'Sign in',
  lead: why,
  content: (
    <Button
      onClick={() => {
        open?.close();
        open = openDialog(withToken(live));
      }}
    >
      Use a token instead
    </Button>
  ),
  submit: 'Sign in',
  onSubmit: signIn,
});

function withToken(live: Live, why = WHY): DialogOptions {
  const isHeld = storedBearerToken.get() !== '';
  return {
    title: 'Access token',
    lead: why,
    content: (
      <>
        <LabelledFormField name="Token">
          <input name="token" type="password" autocomplete="off" aria-describedby="token-note" />
        </LabelledFormField>
        <p class="muted small" id="token-note">
          {isHeld
            ? 'This tab already has a token. Enter a new one to replace it.'
            : 'The token is sent only to this node, and is deleted when you close this tab.'}
        </p>
        {signInOptions().isAway && <p class="muted small">The sign-in provider is unreachable.</p>}
      </>
    ),
    submit: isHeld ? 'Replace token' : 'Use token',
    onSubmit: (form) => use(readToken(form), live),
  };
}

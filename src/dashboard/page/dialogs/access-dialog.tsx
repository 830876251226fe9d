import { nameInToken } from '../../../auth/browser/person-name.js';
import { token } from '../data/api.js';
import type { Live as LiveStream } from '../data/live.js';
import { offer, signIn } from '../data/people.js';
import { Button, Field } from '../parts/parts.js';
import { openDialog, type DialogParts } from './dialog.js';

const WHY = 'Nodes that ask for a token let the page read with it and act with an operator’s.';
/** What is done with another token than before. */
type Live = Pick<LiveStream, 'retry'>;
let open: HTMLDialogElement | null = null;

function use(value: string, live: Live): void {
  token.set(value);
  live.retry();
}

/** Asks who is there; `why` says what it was needed for. Only one is open at a time. */
export function openAccessDialog(live: Live, why?: string): void {
  if (open?.isConnected) return;
  const person = nameInToken(token.get());
  if (person !== null) open = openDialog(signedIn(person, live, why));
  else if (offer().signIn !== null && token.get() === '') open = openDialog(signedOut(live, why));
  else open = openDialog(withToken(live, why));
}

const signedIn = (person: string, live: Live, why?: string): DialogParts => ({
  title: `Signed in as ${person}`,
  lead: why ?? 'You may do what your groups may.',
  cancel: 'Close',
  submit: 'Sign out',
  onSubmit: () => use('', live),
});

const signedOut = (live: Live, why = 'You may then do what your groups may.'): DialogParts => ({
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

function withToken(live: Live, why = WHY): DialogParts {
  const isHeld = token.get() !== '';
  return {
    title: 'Access token',
    lead: why,
    content: (
      <>
        <Field name="Token">
          <input name="token" type="password" autocomplete="off" aria-describedby="token-note" />
        </Field>
        <p class="muted small" id="token-note">
          {isHeld
            ? 'A token is held in this tab. A new one takes its place; none removes it.'
            : 'It stays in this tab, is sent to this node alone and is gone when the tab closes.'}
        </p>
        {offer().isAway && (
          <p class="muted small">The provider that people sign in with does not answer.</p>
        )}
      </>
    ),
    submit: isHeld ? 'Replace token' : 'Use token',
    onSubmit: (form) => use((form.get('token') as string).trim(), live),
  };
}

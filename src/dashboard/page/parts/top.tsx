import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { storedBearerToken } from '../data/api.js';
import { signInButtonLabel } from '../data/user-session.js';
import { openSignInDialog, signOut } from '../dialogs/access-dialog.js';
import { Icon } from './parts.js';
import { nextTheme, currentColorTheme } from '../theme.js';

interface TopParts {
  readonly home: string;
  /** The page, which must discard its data after the user's token has changed. */
  readonly access: Parameters<typeof openSignInDialog>[0];
  readonly children?: ComponentChildren;
}

/** Renders the top bar of every page: the logo, the buttons for signing in and out, and the theme switch. */
export function TopBar({ home, access, children }: TopParts) {
  const [chosen, choose] = useState(currentColorTheme());
  return (
    <header class="top">
      <a class="brand" href={home} aria-label="metad, overview">
        <img class="brand-mark" src="/dashboard/icon.svg" alt="" width="22" height="22" />
        <span class="brand-name">metad</span>
      </a>
      {children}
      <div class="top-tools">
        <button class="tool" type="button" onClick={() => openSignInDialog(access)}>
          <Icon name="key" />
          <span class="tool-name">{signInButtonLabel()}</span>
        </button>
        {storedBearerToken.get() !== '' && (
          <button class="tool" type="button" onClick={() => signOut(access)}>
            <Icon name="sign-out" />
            <span class="tool-name">Sign out</span>
          </button>
        )}
        <button class="tool" type="button" onClick={() => choose(nextTheme())}>
          <Icon name={chosen} />
          <span class="tool-name">Theme: {chosen}</span>
        </button>
      </div>
    </header>
  );
}

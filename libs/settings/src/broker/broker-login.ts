import {
  credsAuthenticator,
  errors,
  nkeyAuthenticator,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
  type Authenticator,
} from '@nats-io/transport-node';
import { parseBrokerServersAndCredentials, requiresTls, splitBrokerUrls } from '@metad/foundation';
import { readSecret } from '../secrets.js';
import { readPemFile } from '../files/text-file.js';

/* The authenticators of nodes and metactl. Each reads its source at every login, so that
   credentials can be rotated while the program runs. */

export const credsFileAuthenticator = (file: string): Authenticator =>
  rereading(() => credsAuthenticator(Buffer.from(readPemFile(file))));

export const nkeyFileAuthenticator = (file: string): Authenticator =>
  rereading(() => nkeyAuthenticator(Buffer.from(readSecret(file))));

/**
 * Falls back on the last usable credentials while their file is missing or incomplete, because the
 * NATS client closes the connection permanently if an authenticator throws.
 */
function rereading(read: () => Authenticator): Authenticator {
  let usable: Authenticator | null = null;
  return (nonce) => {
    try {
      const current = read();
      const credentials = current(nonce);
      usable = current;
      return credentials;
    } catch (error) {
      if (usable === null) throw error;
      return usable(nonce);
    }
  };
}

interface UrlLoginOptions {
  readonly urls: readonly string[];
  /** Rereads NATS_URL_FILE. Null if the URLs cannot change. */
  readonly latest: (() => string) | null;
  readonly isTlsRequired: boolean;
  readonly warn: (message: string) => void;
}

/**
 * Logs in with the token or the password in the URLs. A new URL that switches to `tls://` is
 * ignored until the program restarts, because TLS cannot be made mandatory on an existing
 * connection.
 */
export function urlAuthenticator(options: UrlLoginOptions): Authenticator {
  const { latest, isTlsRequired, warn } = options;
  let usable = options.urls;
  let hasWarned = false;
  return (nonce) => {
    const current = latest === null ? usable : splitBrokerUrls(latest());
    if (isTlsRequired || !requiresTls(current)) usable = current;
    else if (!hasWarned) {
      hasWarned = true;
      warn('NATS_URL_FILE has changed to a tls:// URL: restart this process to use it');
    }
    const { user, pass, token } = parseBrokerServersAndCredentials(usable);
    if (token !== undefined) return tokenAuthenticator(token)(nonce);
    return user === undefined ? undefined : usernamePasswordAuthenticator(user, pass)(nonce);
  };
}

/** Returns true if the broker has rejected the credentials, or has reported them as expired. */
export const isLoginRejection = (error: unknown): boolean =>
  error instanceof errors.AuthorizationError ||
  error instanceof errors.UserAuthenticationExpiredError;

import { leaveFrozenBrokers } from './broker-failover.js';
import type { BrokerIdentityCheck } from './broker-identity-check.js';
import { openWithOptionalTls, openWithRequiredTls } from './broker-tls-hook.js';
import {
  followGreetings,
  retryRejectedLogins,
  type BrokerConnection,
  type Warn,
} from './nats-internals.js';

/** A first connection tries one login for each configured broker, and this many more. */
const extraLoginsMax = 2;

/** The options that `openBrokerConnection` takes in addition to those of the NATS client. */
export interface BrokerOptions {
  /** Judges the brokers' certificates. */
  identityCheck: BrokerIdentityCheck;
  /** Receives a warning if the installed NATS client lacks a private part that metad uses. */
  warnOfLibrary: Warn;
}

interface LoginOptions extends BrokerOptions {
  servers?: unknown;
  authenticator?: unknown;
  ignoreAuthErrorAbort?: boolean;
  waitOnFirstConnect?: boolean;
  tls?: object | null;
}

/**
 * Opens the NATS connection of a node, the client or metactl with the NATS client's `connect`.
 * Wrong credentials fail the call. Once established, the connection retries rejected logins and
 * leaves frozen brokers.
 */
export async function openBrokerConnection<
  Options extends LoginOptions,
  Connection extends BrokerConnection,
>(connect: (options: Options) => Promise<Connection>, given: Options): Promise<Connection> {
  const { tls, identityCheck, warnOfLibrary: warn, ignoreAuthErrorAbort = true } = given;
  const open = (checkedTls?: object): Promise<Connection> => {
    const options = { ...given, ...(checkedTls && { tls: checkedTls }) };
    return options.waitOnFirstConnect ? connect(options) : connectWithLoginLimit(connect, options);
  };
  let connection: Connection;
  if (tls === null) connection = await open();
  else if (tls) connection = await openWithRequiredTls(open, tls, identityCheck, warn);
  else connection = await openWithOptionalTls(open, identityCheck, warn);
  // By default, the NATS client closes for good at the second rejected login of its life. The
  // option that prevents this is set only now, so that wrong credentials are reported.
  if (ignoreAuthErrorAbort) retryRejectedLogins(connection, warn);
  void followGreetings(connection, warn);
  void leaveFrozenBrokers(connection, warn);
  return connection;
}

/**
 * The NATS client drops a broker that rejects the first connection, for example because of
 * `max_connections`, but the next broker of the cluster advertises it again. Without a limit, the
 * attempts would never end.
 *
 * A reload of nats-server 2.9 rejects every client that is just logging in, so a login that was the
 * only one is repeated once. The error does not matter, because the NATS client reports a timeout if
 * it has written to the closed socket before it has read the rejection.
 */
async function connectWithLoginLimit<Options extends LoginOptions, Connection>(
  connect: (options: Options) => Promise<Connection>,
  options: Options,
): Promise<Connection> {
  let loginsMax = Math.max(1, [options.servers].flat().length) + extraLoginsMax;
  let logins = 0;
  const countLogin = (): void => {
    logins += 1;
    if (logins > loginsMax)
      throw new Error('no broker completed the login; check their connection limits and logs');
  };
  const authenticator = [countLogin, options.authenticator ?? []].flat();
  const open = (): Promise<Connection> => connect({ ...options, authenticator });
  const connection = await open().catch((error: unknown) => {
    if (logins !== 1) throw error;
    return open();
  });
  loginsMax = Infinity;
  return connection;
}

import { leaveFrozenBrokers, type NatsConnectionInternals } from './broker-failover.js';
import type { BrokerIdentityCheck } from './broker-identity-check.js';
import { checkOptionalTls, withIdentityCheck } from './broker-tls-hook.js';

/** A first connection tries one login for each configured broker, and this many more. */
const extraLoginsMax = 2;

interface LoginOptions {
  servers?: unknown;
  authenticator?: unknown;
  ignoreAuthErrorAbort?: boolean;
  waitOnFirstConnect?: boolean;
  tls?: object | null;
  identityCheck?: BrokerIdentityCheck;
}

/**
 * Opens the NATS connection of a node, the client or metactl with the NATS client's `connect`.
 * Wrong credentials fail the call. Once established, the connection retries rejected logins and
 * leaves frozen brokers. The option `identityCheck` judges the brokers' certificates.
 *
 * A frozen broker is left before a lease of the default length is in danger. This depends on the
 * NATS client's internals, so a system test runs it against routed brokers.
 */
export async function openBrokerConnection<
  Options extends LoginOptions,
  Connection extends NatsConnectionInternals,
>(connect: (options: Options) => Promise<Connection>, given: Options): Promise<Connection> {
  const { tls, identityCheck } = given;
  const opened: { connection?: Connection } = {};
  const options = { ...given };
  if (tls && identityCheck)
    options.tls = withIdentityCheck(tls, identityCheck, () => opened.connection);
  const connection = await (options.waitOnFirstConnect === true
    ? connect(options)
    : connectWithLoginLimit(connect, options));
  opened.connection = connection;
  const refusal = tls || !identityCheck ? undefined : checkOptionalTls(connection, identityCheck);
  if (refusal !== undefined) {
    await connection.close();
    throw new Error(`${refusal.message}; with a tls:// URL, it would not have received the login`);
  }
  // By default, the NATS client closes for good at the second rejected login of its life. The
  // option that prevents this is set only now, so that wrong credentials are reported.
  const { ignoreAuthErrorAbort = true } = options;
  Object.assign(connection.protocol?.options ?? {}, { ignoreAuthErrorAbort });
  void leaveFrozenBrokers(connection);
  return connection;
}

/**
 * The NATS client drops a broker that rejects the first connection, for example because of
 * `max_connections`, but the next broker of the cluster advertises it again. Without a limit, the
 * attempts would never end.
 */
async function connectWithLoginLimit<Options extends LoginOptions, Connection>(
  connect: (options: Options) => Promise<Connection>,
  options: Options,
): Promise<Connection> {
  let loginsLeft = Math.max(1, [options.servers].flat().length) + extraLoginsMax;
  const countLogin = (): void => {
    loginsLeft -= 1;
    if (loginsLeft < 0)
      throw new Error('no broker completed the login; check their connection limits and logs');
  };
  const authenticator = [countLogin, options.authenticator ?? []].flat();
  const connection = await connect({ ...options, authenticator });
  loginsLeft = Infinity;
  return connection;
}

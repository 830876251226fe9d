/** Applies a `BrokerIdentityCheck` to a connection of the NATS client. */
import { isIpAddress, type BrokerIdentityCheck } from './broker-identity-check.js';
import {
  describeUnknownVersion,
  findAnnouncementTest,
  findTlsControls,
  readHandshake,
  type BrokerConnection,
  type BrokerSocket,
  type Warn,
} from './nats-internals.js';

export interface TlsOptions {
  readonly host?: string;
  readonly servername?: string;
  readonly rejectUnauthorized?: boolean;
  readonly checkServerIdentity?: unknown;
}

/** Opens a connection. With options, it requires TLS. */
type Open<Connection> = (tls?: TlsOptions) => Promise<Connection>;

/** TLS options that run a check in every handshake, and so before the login. */
class TlsHook {
  /** A copy that keeps getters. A program's own `checkServerIdentity` replaces the check. */
  readonly options: TlsOptions;
  hasRun = false;
  private isAnnounced = (): boolean => false;

  constructor(
    tls: TlsOptions,
    check: BrokerIdentityCheck,
    private readonly warn: Warn,
  ) {
    const verify = (handshake: unknown, host: string, certificate: object): Error | undefined => {
      this.hasRun = true;
      const peer = readHandshake(handshake, host, warn);
      // A program that sets `servername` or `host` expects that name from the broker.
      const isAnnounced = tls.servername === undefined && this.isAnnounced();
      const expected = host === tls.host && isIpAddress(host) && { host, isNamed: true };
      return check.verify({ ...peer, isAnnounced, ...expected }, certificate);
    };
    function checkServerIdentity(this: unknown, host: string, certificate: object): unknown {
      return verify(this, host, certificate);
    }
    const descriptors = Object.getOwnPropertyDescriptors(tls);
    this.options = Object.defineProperties({ checkServerIdentity }, descriptors);
  }

  /** Lets later handshakes recognize the brokers that are announced to this connection. */
  follow(connection: BrokerConnection): void {
    this.isAnnounced = findAnnouncementTest(connection, this.warn);
  }
}

/** Opens a connection that requires TLS, and checks the certificate of every broker before the login. */
export async function openWithRequiredTls<Connection extends BrokerConnection>(
  open: Open<Connection>,
  tls: TlsOptions,
  check: BrokerIdentityCheck,
  warn: Warn,
): Promise<Connection> {
  const hook = new TlsHook(tls, check, warn);
  const connection = await open(hook.options);
  hook.follow(connection);
  if (hook.hasRun || 'checkServerIdentity' in tls || tls.rejectUnauthorized === false)
    return connection;
  // The NATS client does not document that it passes this option on. Its own check has run instead.
  const problem = 'ignores the option checkServerIdentity';
  if (check.isStrict) {
    await connection.close();
    const effect = 'NATS_TLS_STRICT_HOST cannot be enforced, and must be off to connect';
    throw new Error(describeUnknownVersion(problem, effect));
  }
  warn(describeUnknownVersion(problem, 'its own rules for certificates apply'));
  return connection;
}

/**
 * Opens a connection that has TLS only if the broker offers it. The NATS client takes TLS options only
 * if they make TLS mandatory, so the check follows the first login. A strict connection requires TLS
 * from then on.
 */
export async function openWithOptionalTls<Connection extends BrokerConnection>(
  open: Open<Connection>,
  check: BrokerIdentityCheck,
  warn: Warn,
): Promise<Connection> {
  const hook = new TlsHook({}, check, warn);
  const connection = await open().catch((error: unknown) => {
    if (!isRefusalOfAddress(error)) throw error;
    return open(hook.options);
  });
  const controls = findTlsControls(connection, warn);
  if (controls === null) {
    const { tls_required: isRequired, tls_available: isAvailable } = connection.info ?? {};
    if (!isRequired && !isAvailable) return connection;
    await connection.close();
    return openWithRequiredTls(open, {}, check, warn);
  }
  hook.follow(connection);
  const { socket } = controls;
  if (check.isStrict && socket.getPeerCertificate) controls.require(hook.options);
  else controls.offer(hook.options);
  const refusal = checkAfterLogin(connection.getServer(), socket, check);
  if (refusal === undefined) return connection;
  await connection.close();
  throw new Error(`${refusal.message}; with a tls:// URL, it would not have received the login`);
}

/** From 3.5 on, the NATS client accepts at an IP address only a certificate for that address. */
function isRefusalOfAddress(error: unknown): boolean {
  const { code, host = '' } = error as { code?: string; host?: string };
  return code === 'ERR_TLS_CERT_ALTNAME_INVALID' && isIpAddress(host);
}

function checkAfterLogin(
  hostAndPort: string,
  socket: BrokerSocket,
  check: BrokerIdentityCheck,
): Error | undefined {
  // Node has already compared the certificate with the name, if the broker has one.
  if (!socket.getPeerCertificate || !isIpAddress(hostAndPort.replace(/:\d+$/, '')))
    return undefined;
  const host = socket.servername || 'localhost';
  const peer = { host, isNamed: false, address: socket.remoteAddress ?? '', isAnnounced: false };
  return check.verify(peer, socket.getPeerCertificate());
}

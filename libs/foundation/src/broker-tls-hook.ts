/**
 * Applies a `BrokerIdentityCheck` to a connection of the NATS client. This depends on the internals
 * of that client and of Node, so a system test runs it against real brokers.
 */
import type { NatsConnectionInternals } from './broker-failover.js';
import { isIpAddress, type BrokerIdentityCheck } from './broker-identity-check.js';

export interface TlsOptions {
  readonly servername?: string;
  readonly checkServerIdentity?: unknown;
}

/** The options of `tls.connect`, which Node passes to `checkServerIdentity` as `this`. */
interface Handshake {
  readonly servername?: string;
  /** With `handshakeFirst`, there is a host instead of a socket. */
  readonly host?: string;
  readonly socket?: { readonly remoteAddress?: string };
}

/**
 * Returns a copy of the options that runs `check` in every handshake, and so before the login. The
 * copy keeps getters. A program's own `checkServerIdentity` replaces the check.
 */
export function withIdentityCheck(
  tls: TlsOptions,
  check: BrokerIdentityCheck,
  connectionOf: () => NatsConnectionInternals | undefined,
): TlsOptions {
  function checkServerIdentity(
    this: Handshake | undefined,
    host: string,
    certificate: object,
  ): Error | undefined {
    const address = this?.socket?.remoteAddress ?? this?.host ?? 'an unknown address';
    const isNamed = Boolean(this?.servername) || host !== 'localhost';
    const server = connectionOf()?.protocol?.servers?.currentServer;
    // A program that sets `servername` expects that name from every broker.
    const isAnnounced =
      server?.gossiped === true && isIpAddress(server.hostname) && tls.servername === undefined;
    return check.verify({ host, isNamed, address, isAnnounced }, certificate);
  }
  return Object.defineProperties({ checkServerIdentity }, Object.getOwnPropertyDescriptors(tls));
}

/**
 * Checks a connection that has TLS only because the broker offered it. The NATS client takes TLS
 * options only if they make TLS mandatory, so this check follows the first login. A strict connection
 * requires TLS from then on.
 */
export function checkOptionalTls(
  connection: NatsConnectionInternals,
  check: BrokerIdentityCheck,
): Error | undefined {
  const { protocol } = connection;
  const socket = protocol?.transport?.socket;
  if (protocol === undefined || socket?.getPeerCertificate === undefined) return undefined;
  if (check.isStrict) protocol.options.tls = withIdentityCheck({}, check, () => connection);
  // Node has already compared the certificate with the name, if the broker has one.
  if (!isIpAddress(protocol.servers?.currentServer?.hostname ?? '')) return undefined;
  const host = socket.servername || 'localhost';
  const peer = { host, isNamed: false, address: socket.remoteAddress ?? '', isAnnounced: false };
  return check.verify(peer, socket.getPeerCertificate());
}

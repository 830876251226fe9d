/**
 * Decides whether a certificate belongs to the broker at the other end of a connection. Node has
 * already verified the certificate's chain.
 *
 * For a broker that is given by its IP address, Node would compare the certificate with only one of
 * `localhost` and that address, depending on the version of the NATS client. For an announced broker, it
 * may use the name of another broker. This check therefore also uses the address of the socket.
 */

/** The broker at the other end of a TLS connection. */
export interface BrokerPeer {
  /** The name that the NATS client expects, or `localhost` if it has none. */
  readonly host: string;
  /** False if `host` is only that default, because the broker was given by its IP address. */
  readonly isNamed: boolean;
  readonly address: string;
  /** True if another broker has announced `address`. */
  readonly isAnnounced: boolean;
}

export interface BrokerIdentityOptions {
  /** The hosts and ports of the configured brokers. */
  readonly servers: readonly string[];
  /** Node's `checkServerIdentity`. */
  checkName(name: string, certificate: object): Error | undefined;
  /** True to refuse a certificate for localhost at another address. */
  readonly isStrict: boolean;
}

const LOCAL_NAMES: ReadonlySet<string> = new Set(['localhost', '127.0.0.1', '::1']);
const HOST_AND_PORT = /^(?:([^:[\]]+)|\[(.+)\])(?::\d+)?$/;

const isLocal = (host: string): boolean => LOCAL_NAMES.has(host.toLowerCase());
export const isIpAddress = (host: string): boolean => /^[\d.]+$|:/.test(host);

export class BrokerIdentityCheck {
  private readonly configuredHosts: readonly string[];

  constructor(private readonly options: BrokerIdentityOptions) {
    this.configuredHosts = options.servers.flatMap((server) => {
      const [, host, ipv6] = HOST_AND_PORT.exec(server) ?? [];
      return host ?? ipv6 ?? [];
    });
  }

  get isStrict(): boolean {
    return this.options.isStrict;
  }

  /** Returns an error if the broker must not receive the credentials. */
  verify(peer: BrokerPeer, certificate: object): Error | undefined {
    const names = this.namesOf(peer);
    const errors = names.map((name) => this.options.checkName(name, certificate));
    const matches = names.filter((_name, at) => errors[at] === undefined);
    if (matches.length === 0) return errors[0];
    if (!this.isStrict || !matches.every(isLocal) || isLocal(peer.address)) return undefined;
    return new Error(
      `the broker at ${peer.address} has a certificate for localhost and not for its own address, so it is refused; replace the certificate, or set NATS_TLS_STRICT_HOST=off to accept it`,
    );
  }

  /**
   * Returns the names of which the certificate must have one. Brokers often share a certificate, and
   * the holder of a configured broker's certificate receives the credentials anyway. An address
   * that comes from DNS does not count, because DNS is not trusted.
   */
  private namesOf({ host, isNamed, address, isAnnounced }: BrokerPeer): string[] {
    const addresses = host === 'localhost' ? this.configuredHosts.filter(isIpAddress) : [];
    if (!isAnnounced) return [...(isNamed ? [] : [address]), host, ...addresses];
    const shared = this.configuredHosts.filter((name) => !isLocal(name));
    return [address, host, ...addresses, ...shared];
  }
}

type IdentityCheck<Certificate> = (host: string, certificate: Certificate) => Error | undefined;

const IP_ADDRESS = /^(?:([\d.]+)|\[([\da-f:.]+)\])(?::\d+)?$/i;

/**
 * Returns the TLS options that accept a certificate for the IP address of a broker. `servers` are the
 * brokers' hosts and ports, and `check` is Node's `checkServerIdentity`.
 *
 * The NATS client passes no name for a broker that is given by its IP address, so Node compares the
 * certificate with `localhost`. That name remains valid, because existing brokers may rely on it.
 */
export function acceptBrokerAddresses<Certificate>(
  servers: readonly string[],
  check: IdentityCheck<Certificate>,
): { readonly checkServerIdentity?: IdentityCheck<Certificate> } {
  const addresses = servers.flatMap((server) => {
    const [, ipv4, ipv6] = IP_ADDRESS.exec(server) ?? [];
    return ipv4 ?? ipv6 ?? [];
  });
  if (addresses.length === 0) return {};
  return {
    checkServerIdentity: (host, certificate) => {
      const names = host === 'localhost' ? [...addresses, host] : [host];
      const errors = names.map((name) => check(name, certificate));
      return errors.includes(undefined) ? undefined : errors[0];
    },
  };
}

/** Lets a node treat IPv4 and IPv6 alike. */
import type { AddressInfo } from 'node:net';

/**
 * Returns the host to pass to `listen`. Without a host, Node listens on `::` for both families, whatever
 * `bindv6only` says, and falls back to `0.0.0.0` if the kernel has no IPv6.
 */
export const toListenHost = (host: string): string | undefined =>
  host === '::' ? undefined : host;

/** Returns the host of a URL that leads from this machine to a listening socket. */
export function toLocalUrlHost({ address, family }: AddressInfo): string {
  // Unlike ::1, this address exists even if IPv6 is turned off.
  if (address === '::' || address === '0.0.0.0') return '127.0.0.1';
  return family === 'IPv6' ? `[${address}]` : address;
}

/** A socket that serves both families reports an IPv4 client as `::ffff:192.0.2.1`. */
export const formatClientAddress = (address = ''): string =>
  address.replace(/^::ffff:(?=\d+\.)/, '');

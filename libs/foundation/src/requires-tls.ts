/**
 * Whether a connection to these NATS servers must use TLS. The NATS client ignores the scheme of a
 * URL, so every caller has to set its `tls` option. One `tls://` URL is enough, because all servers
 * of a connection receive the same credentials.
 */
export const requiresTls = (urls: readonly string[]): boolean =>
  urls.some((url) => /^\s*tls:\/\//i.test(url));

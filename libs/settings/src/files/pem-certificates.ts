import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate } from 'node:tls';

const BEGIN = /(?=^-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----)/m;

/** Returns the certificates of a PEM text, in its order. Throws if one is incomplete or invalid. */
export const parsePemCertificates = (text: string): X509Certificate[] =>
  text
    .split(BEGIN)
    .filter((part) => BEGIN.test(part))
    .map((part) => new X509Certificate(part));

/** Returns a TLS peer's certificate and its issuers, including those that the trust store supplied. */
export function listPeerCertificates(peer: DetailedPeerCertificate | null): X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  // A root is its own issuer, and a peer without a certificate is an empty object.
  for (let next = peer; next?.raw && !chain.has(next); next = next.issuerCertificate)
    chain.add(next);
  return [...chain].map(({ raw }) => new X509Certificate(raw));
}

/**
 * Returns a function that gives the certificates of the text that `read` returns, and parses it only
 * when it has changed. While the text is unreadable or invalid, the function gives the previous ones.
 */
export function createCertificateReader(
  read: () => string | null | undefined,
): () => readonly X509Certificate[] {
  let parsedText = '';
  let certificates: readonly X509Certificate[] = [];
  return () => {
    try {
      const text = read() ?? '';
      if (text === parsedText) return certificates;
      parsedText = text;
      certificates = parsePemCertificates(text);
    } catch {
      // The file is probably being replaced. Otherwise, the next connection reports the error.
    }
    return certificates;
  };
}

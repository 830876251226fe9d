import type { X509Certificate } from 'node:crypto';

const noticeMsMax = 14 * 86_400_000;

/** The connection for which a node needs a certificate, and the side that presents it. */
export type CertificateUse = `${'https' | 'broker' | 'buckets' | 'database'}${'' | '-client'}`;

export const expiryTime = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** Returns when the last tenth of a certificate's life begins, but at most 14 days before its end. */
export function warningTime(certificate: X509Certificate): number {
  const end = expiryTime(certificate);
  return end - Math.min((end - Date.parse(certificate.validFrom)) / 10, noticeMsMax);
}

export const lastToExpire = (all: readonly X509Certificate[]): X509Certificate | undefined =>
  all.toSorted((a, b) => expiryTime(a) - expiryTime(b)).at(-1);

export const isSameAuthority = (a: X509Certificate, b: X509Certificate): boolean =>
  a.subject === b.subject && a.publicKey.equals(b.publicKey);

export const hasSigned = (issuer: X509Certificate, certificate: X509Certificate): boolean =>
  issuer.subject === certificate.issuer && certificate.verify(issuer.publicKey);

/**
 * Returns a chain together with those of the `authorities` on which it depends. An authority that was
 * renewed with the same key counts with its latest certificate, which validates the same chains.
 */
export function withAuthorities(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): X509Certificate[] {
  const findIssuer = (certificate: X509Certificate): X509Certificate | undefined =>
    lastToExpire(authorities.filter((authority) => hasSigned(authority, certificate)));
  const [leaf, ...issuers] = chain;
  if (leaf === undefined) return [];
  const latestOf = (issuer: X509Certificate): X509Certificate =>
    lastToExpire(authorities.filter((authority) => isSameAuthority(authority, issuer))) ?? issuer;
  const path = [leaf, ...issuers.map(latestOf)];
  for (
    let next = findIssuer(path.at(-1) ?? leaf);
    next && !path.includes(next);
    next = findIssuer(next)
  )
    path.push(next);
  return path;
}

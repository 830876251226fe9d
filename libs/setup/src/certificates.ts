/** Reads the certificates that `metad init` copies, so that a wrong file is reported before a node starts. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { rootCertificates } from 'node:tls';
import {
  expiryTime,
  hasSigned,
  isSameAuthority,
  warningTime,
} from '@metad/diagnosis/health/certificate-expiry.js';
import { readPemFile } from '@metad/settings/files/text-file.js';
import { UsageError } from '@metad/terminal/errors.js';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
/** A file with the authorities of a whole operating system can have many faults. */
const warningsPerFileMax = 5;

function read<Result>(flag: string, path: string, parse: (text: string) => Result): Result {
  try {
    return parse(readPemFile(path));
  } catch (error) {
    throw new UsageError(`${flag} ${path} cannot be used: ${(error as Error).message}`);
  }
}

/** Drops everything else in the file, because a private key must not reach a public copy. */
function parseCertificates(text: string): X509Certificate[] {
  const blocks = text.match(CERTIFICATE);
  if (blocks === null) throw new Error('it has no certificate in PEM format');
  return blocks.map((block) => new X509Certificate(block));
}

export const readAuthorities = (flag: string, path: string): string =>
  read(flag, path, parseCertificates).join('');

/** The PEM texts with which the nodes serve HTTPS. */
export interface HttpsFiles {
  readonly cert: string;
  readonly key: string;
}

/** Puts the certificate of the key first and its issuers after it, as TLS requires. */
export function readHttpsFiles(certPath: string, keyPath: string): HttpsFiles {
  const certificates = read('--https-cert', certPath, parseCertificates);
  const key = read('--https-key', keyPath, (text) => {
    if (text.includes('PRIVATE KEY') && !text.includes('ENCRYPTED')) return createPrivateKey(text);
    throw new Error('it has no unencrypted private key in PEM format');
  });
  const leaf = certificates.find((certificate) => certificate.checkPrivateKey(key));
  const chain = leaf === undefined ? [] : followIssuers(leaf, certificates);
  const cert = [...new Set([...chain, ...certificates])].join('');
  return { cert, key: key.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

/** Throws `UsageError` unless nodes on `hosts` can serve HTTPS with these files. */
export function checkHttpsFiles({ cert, key }: HttpsFiles, hosts: readonly string[]): void {
  const certificate = new X509Certificate(cert);
  if (!certificate.checkPrivateKey(createPrivateKey(key)))
    throw new UsageError('--https-key is not the key of --https-cert');
  const uncovered = hosts.filter(
    (host) => !(isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)),
  );
  if (uncovered.length > 0)
    throw new UsageError(`--https-cert is not valid for ${uncovered.join(', ')}`);
}

export interface Certificates {
  readonly https: HttpsFiles | null;
  /** The private authorities of each server as PEM text, or null for the public ones. Several may be equal. */
  readonly authorities: Readonly<Record<'broker' | 'database' | 'https', string | null>>;
}

/**
 * Returns a warning for each certificate that clients will probably reject. None is an error, because clients
 * may have other authorities or another time than this machine.
 */
export function findCertificateWarnings(
  { https, authorities }: Certificates,
  nowMs: number,
): string[] {
  // Without HTTPS, the nodes' authorities are not used.
  const used = Object.entries(authorities).filter(([server]) => server !== 'https' || https);
  const ofAuthorities = [...new Set(used.flatMap(([, pem]) => pem ?? []))].flatMap((pem) => {
    const servers = used.filter(([, other]) => other === pem).map(([server]) => server);
    const flag = servers.length > 1 ? '--ca' : `--ca or --${servers.join()}-ca`;
    return listWarnings(flag, () => findFaultsOfAuthorities(parseCertificates(pem), nowMs));
  });
  if (https === null) return ofAuthorities;
  const findFaults = (): string[] => findFaultsOfChain(https.cert, authorities.https, nowMs);
  return [...ofAuthorities, ...listWarnings('--https-cert', findFaults)];
}

function listWarnings(flag: string, findFaults: () => string[]): string[] {
  let faults: string[];
  try {
    faults = findFaults();
  } catch (error) {
    // The operator may have edited the certificates in the folder.
    return [`${flag} could not be checked: ${(error as Error).message}`];
  }
  const omitted = faults.length - warningsPerFileMax;
  return [
    ...faults.slice(0, warningsPerFileMax).map((fault) => `in ${flag}, ${fault}`),
    ...(omitted > 0 ? [`${flag} has ${omitted} more such faults`] : []),
  ];
}

function findFaultsOfAuthorities(all: readonly X509Certificate[], nowMs: number): string[] {
  const authorities = sortByPreference(all, nowMs);
  // An authority that was renewed or cross-signed has several certificates, and clients need only one.
  const faults = authorities.flatMap((authority) => {
    const versions = authorities.filter((other) => isSameAuthority(other, authority));
    if (versions[0] !== authority) return [];
    const tops = versions.map((version) => followIssuers(version, authorities).at(-1) ?? version);
    const [top = authority] = tops;
    const missingRoot = `${nameOf(top.subject)} is not a root, so clients do not trust it; add its issuer ${nameOf(top.issuer)}`;
    return [...findFaultOfDates(authority, nowMs), ...(tops.some(isRoot) ? [] : [missingRoot])];
  });
  return [...new Set(faults)];
}

function findFaultsOfChain(pem: string, authoritiesPem: string | null, nowMs: number): string[] {
  const leaf = new X509Certificate(pem);
  const sent = parseCertificates(pem).slice(1);
  const trusted = parseCertificates(authoritiesPem ?? rootCertificates.join('\n'));
  const isTrusted = ({ raw }: X509Certificate): boolean =>
    trusted.some((authority) => authority.raw.equals(raw));
  // Clients prefer their own authorities, and so ignore an expired copy that the server sends.
  const issuers = [trusted, sent].flatMap((list) => sortByPreference(list, nowMs));
  const chain = followIssuers(leaf, issuers);
  // The faults of private authorities are reported for their own file.
  const faults = chain
    .filter((certificate) => authoritiesPem === null || !isTrusted(certificate))
    .flatMap((certificate) => findFaultOfDates(certificate, nowMs));
  if (chain.some(isTrusted)) return faults;
  const top = chain.at(-1) ?? leaf;
  const remedy = 'pass the root as --ca or --https-ca';
  return [
    ...faults,
    isRoot(top)
      ? `the chain ends with ${nameOf(top.subject)}, which clients do not trust; ${remedy}`
      : `the chain lacks ${nameOf(top.issuer)}, so clients reject it; append the intermediate certificates, or ${remedy}`,
  ];
}

function findFaultOfDates(certificate: X509Certificate, nowMs: number): string[] {
  const name = nameOf(certificate.subject);
  const [start, end] = [Date.parse(certificate.validFrom), expiryTime(certificate)];
  const format = (time: number): string => new Date(time).toISOString().replace('.000', '');
  if (nowMs > end) return [`${name} expired at ${format(end)}`];
  if (nowMs < start) return [`${name} is not valid before ${format(start)}`];
  return nowMs >= warningTime(certificate) ? [`${name} expires soon, at ${format(end)}`] : [];
}

/** Node gives no subject for a certificate that has only alternative names. */
const nameOf = (subject: string | undefined): string =>
  subject ? `"${subject.replaceAll('\n', ', ')}"` : 'the certificate';

const isRoot = (certificate: X509Certificate): boolean => hasSigned(certificate, certificate);

/** Sorts certificates that are already valid first, and among them those that last longest. */
function sortByPreference(all: readonly X509Certificate[], nowMs: number): X509Certificate[] {
  const rank = (certificate: X509Certificate): number =>
    Date.parse(certificate.validFrom) > nowMs ? 0 : expiryTime(certificate);
  return all.toSorted((a, b) => rank(b) - rank(a));
}

/** Returns a certificate and its issuers, as far as `candidates` has them. The first candidate that fits counts. */
function followIssuers(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
): X509Certificate[] {
  const issuer = candidates.find((candidate) => hasSigned(candidate, certificate));
  if (issuer === undefined || isRoot(certificate)) return [certificate];
  // Each candidate is used once, because two authorities may have signed each other.
  const others = candidates.filter((candidate) => candidate !== issuer);
  return [certificate, ...followIssuers(issuer, others)];
}

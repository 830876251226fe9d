/** Reads the certificates that `metad init` copies, so that a wrong file is reported before a node starts. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { readPemFile } from '../../files/text-file.js';
import { UsageError } from '../errors.js';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

function read<Result>(flag: string, path: string, parse: (text: string) => Result): Result {
  try {
    return parse(readPemFile(path));
  } catch (error) {
    throw new UsageError(`${flag} ${path} cannot be used: ${(error as Error).message}`);
  }
}

/** Drops everything else in the file, because a private key must not reach a public copy. */
function extractCertificates(text: string): string {
  const blocks = text.match(CERTIFICATE);
  if (blocks === null) throw new Error('it has no certificate in PEM format');
  return blocks.map((block) => new X509Certificate(block).toString()).join('');
}

export const readAuthorities = (flag: string, path: string): string =>
  read(flag, path, extractCertificates);

/** The PEM texts with which the nodes serve HTTPS. */
export interface HttpsFiles {
  readonly cert: string;
  readonly key: string;
}

export function readHttpsFiles(certPath: string, keyPath: string): HttpsFiles {
  const cert = read('--https-cert', certPath, extractCertificates);
  const key = read('--https-key', keyPath, (text) => {
    if (text.includes('PRIVATE KEY') && !text.includes('ENCRYPTED')) return createPrivateKey(text);
    throw new Error('it has no unencrypted private key in PEM format');
  });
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

/** Returns a warning for each certificate that clients will probably reject. */
export function findCertificateWarnings({ https }: Certificates, nowMs: number): string[] {
  const hasExpired = https !== null && Date.parse(new X509Certificate(https.cert).validTo) < nowMs;
  return hasExpired ? ['--https-cert has expired'] : [];
}

/** Reads the certificates that `metad init` copies, so that a wrong file is reported before a node starts. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { readPemFile } from '../../files/text-file.js';
import { UsageError } from '../errors.js';
import type { SetupOptions } from './setup.js';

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

export const readAuthorities = (path: string): string => read('--ca', path, extractCertificates);

export function readHttpsFiles(
  certPath: string | undefined,
  keyPath: string | undefined,
  hosts: readonly string[],
): SetupOptions['https'] {
  if (certPath === undefined && keyPath === undefined) return null;
  if (certPath === undefined || keyPath === undefined)
    throw new UsageError('--https-cert and --https-key must be given together');
  const cert = read('--https-cert', certPath, extractCertificates);
  const key = read('--https-key', keyPath, (text) => {
    if (text.includes('PRIVATE KEY') && !text.includes('ENCRYPTED')) return createPrivateKey(text);
    throw new Error('it has no unencrypted private key in PEM format');
  });
  const certificate = new X509Certificate(cert);
  if (!certificate.checkPrivateKey(key))
    throw new UsageError('--https-key is not the key of --https-cert');
  const uncovered = hosts.filter(
    (host) => !(isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)),
  );
  if (uncovered.length > 0)
    throw new UsageError(`--https-cert is not valid for ${uncovered.join(', ')}`);
  return { cert, key: key.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

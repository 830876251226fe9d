import { X509Certificate } from 'node:crypto';

const BEGIN = /(?=^-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----)/m;

/** Returns the certificates of a PEM text, in its order. Throws if one is incomplete or invalid. */
export const parsePemCertificates = (text: string): X509Certificate[] =>
  text
    .split(BEGIN)
    .filter((part) => BEGIN.test(part))
    .map((part) => new X509Certificate(part));

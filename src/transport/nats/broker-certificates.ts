import type { X509Certificate } from 'node:crypto';
import { on, once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { connect as connectTls, TLSSocket, type DetailedPeerCertificate } from 'node:tls';
import { findSocket } from '@metad/foundation';
import type { NatsConnection } from '@nats-io/transport-node';
import type { NatsSettings } from '@metad/settings/configuration.js';
import { listPeerCertificates } from '@metad/settings/files/pem-certificates.js';
import { readPemFile } from '@metad/settings/files/text-file.js';

const handshakeMsMax = 5_000;

/**
 * Returns a function that fetches the current certificates of the broker to which `connection` leads.
 * It reads those of a new socket directly, and later repeats the handshake with the same address.
 */
export function brokerCertificateFetcher(
  connection: NatsConnection,
  tls: NatsSettings['tls'],
  warn: (message: string) => void,
): () => Promise<X509Certificate[]> {
  const alreadyRead = new WeakSet<TLSSocket>();
  return async () => {
    if (connection.info === undefined) throw new Error('the broker is unreachable');
    const socket = findSocket(connection, warn);
    if (!(socket instanceof TLSSocket)) return [];
    const certificate = alreadyRead.has(socket)
      ? await repeatHandshake(socket, tls)
      : socket.getPeerCertificate(true);
    const chain = listPeerCertificates(certificate);
    if (chain.length === 0) throw new Error('the broker is unreachable');
    alreadyRead.add(socket);
    return chain;
  };
}

/**
 * The connection ends before the login, so it sends no credentials and need not check the name. The
 * NATS client can only abort at that point, which the broker would log as an error.
 */
async function repeatHandshake(
  open: TLSSocket,
  { ca, cert, key, handshakeFirst }: NatsSettings['tls'],
): Promise<DetailedPeerCertificate | null> {
  const { remoteAddress: host, remotePort: port } = open;
  if (host === undefined || port === undefined) return null;
  const signal = AbortSignal.timeout(handshakeMsMax);
  const plain = connectTcp({ host, port }).on('error', () => undefined);
  try {
    await once(plain, 'connect', { signal });
    // The broker begins with one line of INFO.
    if (!handshakeFirst)
      for await (const [chunk] of on(plain, 'data', { signal }))
        if ((chunk as Buffer).includes('\n')) break;
    const { servername } = open as { readonly servername?: string | false };
    const secure = connectTls({
      socket: plain,
      ...(servername && { servername }),
      ...(ca !== null && { ca: readPemFile(ca) }),
      ...(cert !== null && key !== null && { cert: readPemFile(cert), key: readPemFile(key) }),
      checkServerIdentity: () => undefined,
    }).on('error', () => undefined);
    await once(secure, 'secureConnect', { signal });
    const certificate = secure.getPeerCertificate(true);
    await once(secure.end().resume(), 'close', { signal }).catch(() => undefined);
    return certificate;
  } finally {
    plain.destroy();
  }
}

import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { listPeerCertificates } from '@metad/settings/files/pem-certificates.js';

/** An authority stays in use for this long after its last client has disconnected. */
const inUseMs = 86_400_000;

/** Finds out which authorities for client certificates are in use. */
export class ClientAuthorityTracker {
  /** By the fingerprint of an authority that the node has trusted. */
  private readonly uses = new Map<string, { connections: number; lastAt: number }>();

  constructor(
    private readonly authorities: () => readonly X509Certificate[],
    private readonly now: () => number = Date.now,
  ) {}

  track(socket: Pick<TLSSocket, 'authorized' | 'getPeerCertificate' | 'once'>): void {
    if (!socket.authorized) return;
    const chain = listPeerCertificates(socket.getPeerCertificate(true));
    for (const { fingerprint256: id } of this.authorities()) {
      if (!chain.some(({ fingerprint256 }) => fingerprint256 === id)) continue;
      const use = this.uses.get(id) ?? { connections: 0, lastAt: 0 };
      this.uses.set(id, use);
      use.connections += 1;
      socket.once('close', () => {
        use.connections -= 1;
        use.lastAt = this.now();
      });
    }
  }

  inUse(): X509Certificate[] {
    return this.authorities().filter(({ fingerprint256: id }) => {
      const use = this.uses.get(id);
      return use !== undefined && (use.connections > 0 || this.now() - use.lastAt < inUseMs);
    });
  }
}

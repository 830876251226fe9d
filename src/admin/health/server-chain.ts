import type { X509Certificate } from 'node:crypto';
import { warningTime } from '@metad/diagnosis/health/certificate-expiry.js';

export const serverChainCheckMs = 60_000;
const ageMsMax = 3_600_000;

/**
 * The certificates that a server last presented. An open connection does not show a renewal, so they
 * are fetched again: every hour, and at every check from just before one of them would cause a warning.
 */
export class ServerChain {
  certificates: readonly X509Certificate[] = [];
  private fetchedAt = -Infinity;
  private isFetching = false;

  constructor(private readonly fetch: () => Promise<readonly X509Certificate[]>) {}

  /** `needed` are the certificates on which the connection depends, as far as they are known. */
  async check(now: number, needed: readonly X509Certificate[]): Promise<void> {
    const isNearExpiry = needed.some((one) => warningTime(one) <= now + 2 * serverChainCheckMs);
    if (isNearExpiry || now - this.fetchedAt >= ageMsMax) await this.refresh(now);
  }

  async refresh(now: number): Promise<void> {
    // If this call fetches nothing, the next check does.
    this.fetchedAt = -Infinity;
    if (this.isFetching) return;
    this.isFetching = true;
    try {
      this.fetchedAt = now;
      this.certificates = await this.fetch();
    } catch {
      // The owner of the connection reports why the server is unreachable. The cause may be the
      // expiry, so the previous certificates are kept.
      this.fetchedAt = -Infinity;
    } finally {
      this.isFetching = false;
    }
  }
}

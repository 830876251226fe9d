const windowMs = 60_000;
const failuresMax = 20;
const addressesMax = 1_024;

interface Failures {
  count: number;
  readonly since: number;
}

/**
 * Counts rejected requests by source address. Beyond `max` per minute, rejections are no longer
 * logged or audited, and callers with an invalid token are told when to retry. A valid token is
 * still accepted, because a 256-bit token cannot be guessed and several callers may share an
 * address.
 */
export class FailedAttemptCounter {
  private readonly byAddress = new Map<string, Failures>();

  constructor(
    private readonly now: () => number,
    private readonly max = failuresMax,
  ) {}

  /**
   * Counts a failure. Returns the milliseconds to wait before retrying, or null if the address is
   * within its limit.
   */
  fail(address: string): number | null {
    const now = this.now();
    const known = this.byAddress.get(address);
    if (known === undefined || now - known.since >= windowMs) {
      this.byAddress.delete(address);
      this.forgetOldest();
      this.byAddress.set(address, { count: 1, since: now });
      return null;
    }
    known.count += 1;
    return known.count > this.max ? known.since + windowMs - now : null;
  }

  get size(): number {
    return this.byAddress.size;
  }

  /**
   * If the map is full, drops the address whose time window began first. The map keeps insertion
   * order.
   */
  private forgetOldest(): void {
    const [oldest] = this.byAddress.keys();
    if (this.byAddress.size >= addressesMax && oldest !== undefined) this.byAddress.delete(oldest);
  }
}

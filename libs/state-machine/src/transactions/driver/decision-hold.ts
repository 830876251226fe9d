import type { Clock } from '@metad/foundation';

/** A hold ends after this long, even if nobody releases it. */
const holdMsMax = 250;
/**
 * After a hold, requests are ignored for this multiple of its duration. A table writer pauses for
 * longer than that, so the limit matters only if there are several writers, or if requests are
 * forged.
 */
const restFactor = 4;

interface Hold {
  readonly since: number;
  readonly ended: Promise<void>;
  readonly end: () => void;
}

/**
 * Briefly delays this node's decisions to commit, at the request of the table writer. The decided
 * transactions then finish, and the logs get a point at which no transaction is committed in part.
 */
export class DecisionHold {
  /** The total duration of the holds that have ended. */
  heldMs = 0;
  private hold: Hold | null = null;
  private restsUntil = -Infinity;

  constructor(private readonly clock: Clock) {}

  begin(): void {
    const since = this.clock.monotonic();
    if (this.hold !== null || since < this.restsUntil) return;
    const cancelTimer = this.clock.after(holdMsMax, () => this.release());
    let resolve = (): void => undefined;
    const ended = new Promise<void>((done) => (resolve = done));
    const end = (): void => {
      cancelTimer();
      resolve();
    };
    this.hold = { since, ended, end };
  }

  release(): void {
    if (this.hold === null) return;
    const now = this.clock.monotonic();
    const ms = Math.min(now - this.hold.since, holdMsMax);
    this.heldMs += ms;
    this.restsUntil = now + restFactor * ms;
    this.hold.end();
    this.hold = null;
  }

  /**
   * Returns a promise of the current hold's end, or null if there is no hold or it might last until
   * `dueAt`.
   */
  endBefore(dueAt: number): Promise<void> | null {
    return this.hold !== null && this.hold.since + holdMsMax < dueAt ? this.hold.ended : null;
  }
}

import { delay, type Clock } from '@metad/foundation';
import type { ClientLoad } from './client-load.js';

/** The time for which background work runs before it pauses. */
const workMs = 10;
const pauseMsMax = 1_000;

/**
 * Paces a loop of background work. The pauses grow with the clients' load and with the time that the
 * work takes. On an idle cluster, a pause only lets the event loop take a turn.
 */
export class Pacer {
  private workingSince: number;

  constructor(
    private readonly clock: Clock,
    private readonly load: Pick<ClientLoad, 'measure'>,
    /** The length of a pause on a busy cluster, as a multiple of the time of the work before it. */
    private readonly pauseFactor: number,
  ) {
    this.workingSince = clock.monotonic();
  }

  /** Call it before each slice of work. */
  async pauseIfDue(): Promise<void> {
    const workedMs = this.clock.monotonic() - this.workingSince;
    if (workedMs < workMs) return;
    await delay(
      this.clock,
      Math.min(workedMs * this.pauseFactor, pauseMsMax) * this.load.measure(),
    );
    this.workingSince = this.clock.monotonic();
  }
}

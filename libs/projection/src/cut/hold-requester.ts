import type { Clock } from '@metad/foundation';
import type { Positions } from './cut.js';
import type { WaitingEntries } from './waiting-entries.js';

/** How long an entry waits before a hold is requested: ordinarily, and while a list waits for rows. */
const patienceMs = { ordinary: 200, awaited: 20 };
/** The leaders end a hold by themselves after the same time. */
const holdMsMax = 250;
/**
 * The pause after a hold, as a multiple of its duration. Holds thus take at most a tenth of the
 * time.
 */
const restFactor = 9;

/**
 * Under load, transactions overlap continuously, and the logs contain no cut. During a *hold*, the
 * leaders delay their decisions, so the transactions that are decided finish and a cut arises. Only
 * the logs prove a cut, so a hold that is lost, late or partial does no harm.
 */
export class HoldRequester {
  private hold: { readonly since: number; readonly lastWaiting: Positions } | null = null;
  private restsUntil = -Infinity;

  constructor(
    private readonly clock: Pick<Clock, 'monotonic'>,
    private readonly setHold: (isHeld: boolean) => void,
  ) {}

  get isHolding(): boolean {
    return this.hold !== null;
  }

  /** Requests or releases a hold. `waiting` has the entries that the last cut did not contain. */
  update(waiting: WaitingEntries, waitedMs: number, isAwaited: boolean): void {
    const now = this.clock.monotonic();
    if (this.hold !== null) {
      const { since, lastWaiting } = this.hold;
      const firsts = [...waiting.positions('first')];
      const isCovered = firsts.every(
        ([partition, first]) => first > (lastWaiting.get(partition) ?? 0),
      );
      if (isCovered || now - since >= holdMsMax) this.release();
    } else if (
      waitedMs >= patienceMs[isAwaited ? 'awaited' : 'ordinary'] &&
      now >= this.restsUntil
    ) {
      this.hold = { since: now, lastWaiting: waiting.positions('last') };
      this.setHold(true);
    }
  }

  release(): void {
    if (this.hold === null) return;
    const now = this.clock.monotonic();
    this.restsUntil = now + restFactor * Math.min(now - this.hold.since, holdMsMax);
    this.hold = null;
    this.setHold(false);
  }
}

import type { Clock } from '@metad/foundation';

/** So many times `lingerMs` without such a frame are a pause. */
const pausePeriods = 2;
/** After a peer has read, nothing lingers for so many times `lingerMs`. */
const suspendedPeriods = 10;

/**
 * Paces the messages to one peer that no commit waits for (ADR 67). After a pause two frames leave
 * at once, as a lone command's append and commit notice need; then one leaves every `lingerMs`.
 */
export class Linger {
  /** Such a message is in the outbox. */
  private isPending = false;
  private isTimerSet = false;
  // Monotonic times.
  private sentAt = -Infinity;
  private dueAt = -Infinity;
  private suspendedUntil = -Infinity;

  constructor(
    private readonly clock: Clock,
    private readonly lingerMs: number,
    private readonly onDue: () => void,
  ) {}

  posted(): void {
    this.isPending = true;
  }

  /** A frame has emptied the outbox. */
  sent(): void {
    if (!this.isPending) return;
    const now = this.clock.monotonic();
    const endsPause = now - this.sentAt >= pausePeriods * this.lingerMs;
    this.dueAt = endsPause ? now : now + this.lingerMs;
    this.sentAt = now;
    this.isPending = false;
  }

  /** A reader on the peer waits for entries and for their commit. */
  suspend(): void {
    this.suspendedUntil = this.clock.monotonic() + suspendedPeriods * this.lingerMs;
  }

  /** True when the messages are to wait; `onDue` is then called when the wait may be over. */
  maybeWait(): boolean {
    const now = this.clock.monotonic();
    const leftMs = Math.floor(this.dueAt - now);
    if (leftMs <= 0 || now < this.suspendedUntil) return false;
    if (!this.isTimerSet) this.clock.after(leftMs, this.onTimer);
    this.isTimerSet = true;
    return true;
  }

  private readonly onTimer = (): void => {
    this.isTimerSet = false;
    if (this.isPending) this.onDue();
  };
}

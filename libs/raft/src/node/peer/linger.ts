import type { Clock } from '@metad/foundation';

/** Multiples of `lingerMs` without a non-urgent frame after which the link counts as idle. */
const pausePeriods = 2;
/** Multiples of `lingerMs` for which messages are not delayed after a read on the peer. */
const suspendedPeriods = 10;

/**
 * Batches the messages to one peer that no commit waits for, which reduces the number of frames
 * under load. After an idle period, two frames are sent at once, for a single command's append and
 * commit notice. After that, one frame is sent every `lingerMs`.
 */
export class LingerTimer {
  /** True if the outbox contains a message that may be delayed. */
  private isPending = false;
  private isTimerSet = false;
  // The following times are in monotonic milliseconds.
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

  /** Records that a frame has emptied the outbox, and computes when the next one is due. */
  sent(): void {
    if (!this.isPending) return;
    const now = this.clock.monotonic();
    const endsPause = now - this.sentAt >= pausePeriods * this.lingerMs;
    this.dueAt = endsPause ? now : now + this.lingerMs;
    this.sentAt = now;
    this.isPending = false;
  }

  /** Stops delaying messages for a while, because a read on the peer is waiting for them. */
  suspend(): void {
    this.suspendedUntil = this.clock.monotonic() + suspendedPeriods * this.lingerMs;
  }

  /** Returns true if the messages should be delayed. A timer then calls `onDue`. */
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

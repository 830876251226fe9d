import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';

/** After a refusal, a window opens with this many attempts in flight. It never allows fewer. */
const sizeMin = 64;
/** A client with this many requests in flight opens a window of `size` without waiting for a refusal. */
const BURST = { inFlightMin: 1_024, size: 512 };
/** A refused attempt counts as in flight for this much longer, which limits the rate of refusals. */
const refusedPauseMs = 250;
/** A window grows by one for this many attempts that were not refused, and shrinks by one for each that was. */
const attemptsPerStep = 8;
/** A window does not grow after an attempt that took this long, because further attempts would only time out. */
const slowAttemptMs = 1_000;
/** A window is removed once no call waits for it and none has been refused for this long. */
const keptMs = 10_000;

/**
 * Returns true if a node refused a request because it gets too many. A locked key does not count,
 * because calls on other keys would succeed.
 */
export const isRefusalOfExcess = ({ code, details }: MetadError): boolean =>
  (code === 'OVERLOADED' || code === 'RATE_LIMITED') &&
  'limit' in details &&
  details['limit'] !== 'transactionWait';

/** Limits the attempts in flight. Further attempts wait in order. */
export class SendWindow {
  private inFlight = 0;
  private refusedAt: number;
  private readonly waiting = new Set<() => void>();

  constructor(
    private readonly clock: Clock,
    private size: number,
  ) {
    this.refusedAt = clock.monotonic();
  }

  get waitingCount(): number {
    return this.waiting.size;
  }

  get isExpired(): boolean {
    return this.waiting.size === 0 && this.clock.monotonic() - this.refusedAt >= keptMs;
  }

  /**
   * Resolves with true when an attempt may be sent; the caller must then call `leave`. Resolves with
   * false after `waitMs`, unless that is null, or when the signal is aborted.
   */
  enter(waitMs: number | null, signal: AbortSignal | undefined): Promise<boolean> {
    if (this.waiting.size === 0 && this.inFlight < this.size) {
      this.inFlight += 1;
      return Promise.resolve(true);
    }
    return new Promise((resolve) => {
      const end = (hasEntered: boolean): void => {
        this.waiting.delete(start);
        cancelTimer?.();
        signal?.removeEventListener('abort', giveUp);
        resolve(hasEntered);
      };
      const start = (): void => end(true);
      const giveUp = (): void => end(false);
      const cancelTimer = waitMs === null ? null : this.clock.after(Math.ceil(waitMs), giveUp);
      signal?.addEventListener('abort', giveUp);
      this.waiting.add(start);
    });
  }

  leave(wasRefused: boolean, tookMs: number): void {
    if (wasRefused) {
      this.size = Math.max(sizeMin, this.size - 1);
      this.refusedAt = this.clock.monotonic();
      this.clock.after(refusedPauseMs, () => this.freeRoom());
    } else {
      if (this.waiting.size > 0 && tookMs < slowAttemptMs) this.size += 1 / attemptsPerStep;
      this.freeRoom();
    }
  }

  private freeRoom(): void {
    this.inFlight -= 1;
    for (const start of this.waiting) {
      if (this.inFlight >= this.size) return;
      this.inFlight += 1;
      start();
    }
  }
}

/**
 * Lets a client send less while it is being refused. After a refusal, or in a large burst, the
 * calls of the same command or query in the same namespace share a window, and wait in the client instead of
 * costing a node time. Other calls are not affected.
 */
export class SendWindows {
  private readonly bySubject = new Map<string, SendWindow>();
  /** The number of attempts that `runInTurn` has started and that have not ended. */
  private running = 0;

  constructor(private readonly clock: Clock) {}

  get waitingCount(): number {
    let count = 0;
    for (const window of this.bySubject.values()) count += window.waitingCount;
    return count;
  }

  /**
   * Returns the send window of a subject, if it has one. Opens one if `inFlight`, the number of unanswered
   * requests on all subjects, is so high that the client is sending a burst.
   */
  find(subject: string, inFlight: number): SendWindow | undefined {
    if (inFlight >= BURST.inFlightMin) this.open(subject, BURST.size);
    if (this.bySubject.size === 0) return undefined;
    if (this.bySubject.get(subject)?.isExpired === true) this.bySubject.delete(subject);
    return this.bySubject.get(subject);
  }

  /** Calls `attempt` once the subject's send window allows another request, however long that takes. */
  async runInTurn(subject: string, attempt: () => Promise<void>): Promise<void> {
    const window = this.find(subject, this.running);
    if (window !== undefined) await window.enter(null, undefined);
    const enteredAt = this.clock.monotonic();
    let isRefused = false;
    this.running += 1;
    try {
      await attempt();
    } catch (error) {
      isRefused = error instanceof MetadError && isRefusalOfExcess(error);
      throw error;
    } finally {
      this.running -= 1;
      if (window !== undefined) window.leave(isRefused, this.clock.monotonic() - enteredAt);
      else if (isRefused) this.open(subject);
    }
  }

  open(subject: string, size = sizeMin): void {
    if (this.bySubject.has(subject)) return;
    for (const [other, window] of this.bySubject)
      if (window.isExpired) this.bySubject.delete(other);
    this.bySubject.set(subject, new SendWindow(this.clock, size));
  }
}

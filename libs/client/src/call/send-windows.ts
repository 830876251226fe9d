import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { AttemptDurations } from './attempt-durations.js';

/** After a refusal, a window opens with this many attempts in flight. It never allows fewer. */
const sizeMin = 64;
/** A client with this many requests in flight opens a window of `size` without waiting for a refusal. */
const BURST = { inFlightMin: 1_024, size: 512 };
/** All windows together first allow this many attempts in flight. The sum grows like one window, up to `totalMax`. */
const totalMin = 1_024;
const totalMax = 2_048;
/** A window grows no further, so that a key whose attempts get no reply leaves room for the others. */
const sizeMax = 1_536;
/** A refused attempt counts in its own window for this much longer, which limits the rate of refusals. */
const refusedPauseMs = 250;
/** A window grows by one for this many attempts that were not refused, and shrinks by one for each that was. */
const attemptsPerStep = 8;
/** A window does not grow after an attempt that took this long, because further attempts would only time out. */
const slowAttemptMs = 1_000;
/** A window is removed once no call waits for it and none has been refused for this long. */
const keptMs = 10_000;

/** The limits against which sending less does not help: waits for locked keys, for locks and for earlier commands, and a pause. */
const LIMITS_WITHOUT_EXCESS: ReadonlySet<unknown> = new Set([
  'transactionWait',
  'lockWaitersMax',
  'after',
  'writesPaused',
]);

/** Returns true if a node refused a request because it gets too many. */
export const isRefusalOfExcess = ({ code, details }: MetadError): boolean =>
  (code === 'OVERLOADED' || code === 'RATE_LIMITED') &&
  'limit' in details &&
  !LIMITS_WITHOUT_EXCESS.has(details['limit']);

/** Limits the sum of the attempts of all windows. The windows that wait for room take turns, one attempt each. */
export class SharedWindow {
  readonly durations = new AttemptDurations();
  inFlight = 0;
  waitingCount = 0;
  private size = totalMin;
  private readonly turns = new Set<SendWindow>();

  get hasRoom(): boolean {
    return this.inFlight < this.size;
  }

  /** Every attempt that enlarges a window also enlarges this one, so one key never fills it. */
  grow(): void {
    if (this.waitingCount > 0) this.size = Math.min(totalMax, this.size + 1 / attemptsPerStep);
  }

  resetSize(): void {
    this.size = totalMin;
  }

  /** Gives a window its turn after those that wait already, and starts all attempts that have room. */
  schedule(window: SendWindow): void {
    if (window.isReady) this.turns.add(window);
    if (!this.hasRoom) return;
    for (const next of this.turns) {
      this.turns.delete(next);
      if (next.isReady) next.startFirst();
      if (next.isReady) this.turns.add(next);
      if (!this.hasRoom) return;
    }
  }
}

/** Limits the attempts in flight of one key. Further attempts wait in order. */
export class SendWindow {
  private ownDurations: AttemptDurations | null = null;
  private inFlight = 0;
  private refusedAt: number;
  private readonly waiting = new Set<() => void>();

  constructor(
    private readonly clock: Clock,
    private size: number,
    private readonly shared = new SharedWindow(),
  ) {
    this.refusedAt = clock.monotonic();
  }

  /** A window that has never been full has made too few attempts for an estimate of its own. */
  get durations(): AttemptDurations {
    return this.ownDurations ?? this.shared.durations;
  }

  /** True if a call waits, and this window has room for it. */
  get isReady(): boolean {
    return this.waiting.size > 0 && this.inFlight < this.size;
  }

  get waitingCount(): number {
    return this.waiting.size;
  }

  get isExpired(): boolean {
    return this.waiting.size === 0 && this.clock.monotonic() - this.refusedAt >= keptMs;
  }

  /**
   * Calls `send` when this window and the shared one have room and no earlier call waits, and resolves with its result.
   * Resolves with null instead after `waitMs`, unless that is null, or when the signal is aborted.
   *
   * `send` is called synchronously, because a later call could overtake one that awaited its permission.
   */
  enqueue<T>(
    send: () => Promise<T> | null,
    waitMs: number | null,
    signal?: AbortSignal,
  ): Promise<T | null> {
    if (this.waiting.size === 0 && this.inFlight < this.size && this.shared.hasRoom)
      return Promise.resolve(send());
    return new Promise((resolve) => {
      const end = (maySend: boolean): void => {
        this.waiting.delete(start);
        this.shared.waitingCount -= 1;
        cancelTimer?.();
        signal?.removeEventListener('abort', giveUp);
        resolve(maySend ? send() : null);
      };
      const start = (): void => end(true);
      const giveUp = (): void => end(false);
      const cancelTimer = waitMs === null ? null : this.clock.after(Math.ceil(waitMs), giveUp);
      signal?.addEventListener('abort', giveUp);
      this.waiting.add(start);
      this.shared.waitingCount += 1;
      this.shared.schedule(this);
    });
  }

  /** Only the shared window calls this method. */
  startFirst(): void {
    const [start] = this.waiting;
    start?.();
  }

  /** Counts an attempt as in flight until `leave` is called. Only the `send` of `enqueue` calls this method. */
  enter(): void {
    this.inFlight += 1;
    this.shared.inFlight += 1;
    if (this.inFlight >= this.size) this.ownDurations ??= new AttemptDurations();
  }

  leave(wasRefused: boolean, tookMs: number): void {
    this.shared.inFlight -= 1;
    if (wasRefused) {
      this.size = Math.max(sizeMin, this.size - 1);
      this.refusedAt = this.clock.monotonic();
      this.clock.after(refusedPauseMs, () => this.freeRoom());
      this.shared.schedule(this);
    } else {
      if (tookMs < slowAttemptMs) this.grow();
      this.freeRoom();
    }
  }

  private grow(): void {
    if (this.waiting.size > 0) this.size = Math.min(sizeMax, this.size + 1 / attemptsPerStep);
    this.shared.grow();
  }

  private freeRoom(): void {
    this.inFlight -= 1;
    this.shared.schedule(this);
  }
}

/**
 * Lets a client send less while it is being refused. After a refusal, or in a large burst, the
 * calls with the same key share a window, and wait in the client instead of
 * costing a node time. Other calls are not affected, unless the sum over all windows reaches its limit.
 */
export class SendWindows {
  private readonly byKey = new Map<string, SendWindow>();
  private readonly shared = new SharedWindow();
  private sweptAt = -Infinity;
  /** The number of attempts that `runInTurn` has started and that have not ended. */
  private running = 0;

  constructor(private readonly clock: Clock) {}

  get waitingCount(): number {
    return this.shared.waitingCount;
  }

  /**
   * Returns the send window of a key, if it has one. Opens one if `inFlight`, the number of unanswered
   * requests with any key, is so high that the client is sending a burst.
   */
  find(key: string, inFlight: number): SendWindow | undefined {
    if (this.byKey.size > 0) {
      this.sweep();
      if (this.byKey.get(key)?.isExpired === true) this.byKey.delete(key);
    }
    if (inFlight >= BURST.inFlightMin) this.open(key, BURST.size);
    return this.byKey.get(key);
  }

  /** Calls `attempt` once the key's send window allows another request, however long that takes. */
  async runInTurn(key: string, attempt: () => Promise<void>): Promise<void> {
    const window = this.find(key, this.running);
    if (window !== undefined) await window.enqueue(async () => window.enter(), null);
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
      else if (isRefused) this.open(key);
    }
  }

  open(key: string, size = sizeMin): void {
    if (this.byKey.size === 0) this.shared.resetSize();
    if (!this.byKey.has(key)) this.byKey.set(key, new SendWindow(this.clock, size, this.shared));
  }

  /** Removes the expired windows, at most once in `keptMs`. */
  private sweep(): void {
    const now = this.clock.monotonic();
    if (now - this.sweptAt < keptMs) return;
    this.sweptAt = now;
    for (const [key, window] of this.byKey) if (window.isExpired) this.byKey.delete(key);
  }
}

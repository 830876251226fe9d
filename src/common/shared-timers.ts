import type { Clock } from '@metad/foundation';

interface SharedTimer {
  readonly calls: Set<{ readonly callback: () => void }>;
  readonly cancel: () => void;
}

/** Runs all callbacks that are due at the same monotonic time from one timer. */
export class SharedTimers {
  private readonly timers = new Map<number, SharedTimer>();

  constructor(private readonly clock: Pick<Clock, 'monotonic' | 'after'>) {}

  /** Calls `callback` once at `dueAt`. Returns a function that cancels the call. */
  at(dueAt: number, callback: () => void): () => void {
    const timer = this.timers.get(dueAt) ?? this.start(dueAt);
    const call = { callback };
    timer.calls.add(call);
    return () => {
      if (!timer.calls.delete(call) || timer.calls.size > 0) return;
      timer.cancel();
      if (this.timers.get(dueAt) === timer) this.timers.delete(dueAt);
    };
  }

  private start(dueAt: number): SharedTimer {
    const calls: SharedTimer['calls'] = new Set();
    const cancel = this.clock.after(Math.max(0, dueAt - this.clock.monotonic()), () => {
      this.timers.delete(dueAt);
      for (const { callback } of calls) callback();
    });
    const timer = { calls, cancel };
    this.timers.set(dueAt, timer);
    return timer;
  }
}

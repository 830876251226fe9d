export const tickMs = 20;

const settle = () => new Promise(setImmediate);

/** A virtual clock that stays cheap with thousands of timers, because it rounds them up to whole ticks. */
export class TickClock {
  private tick = 50_000;
  private readonly timers = new Map<number, Set<() => void>>();

  readonly monotonic = () => this.tick * tickMs;
  readonly now = this.monotonic;

  after(ms: number, callback: () => void) {
    const tick = this.tick + Math.max(1, Math.ceil(ms / tickMs));
    const due = this.timers.get(tick) ?? new Set();
    const fire = () => callback();
    this.timers.set(tick, due.add(fire));
    return () => void due.delete(fire);
  }

  async advance(ms: number) {
    for (let leftMs = ms; leftMs > 0; leftMs -= tickMs) {
      await settle();
      this.tick += 1;
      for (const fire of this.timers.get(this.tick) ?? []) fire();
      this.timers.delete(this.tick);
      await settle();
    }
  }

  /** Advances the time until `pending` has settled, for two minutes at most. */
  async finish<T>(pending: Promise<T>) {
    let isDone = false;
    void Promise.allSettled([pending]).then(() => (isDone = true));
    for (let ms = 0; !isDone; ms += tickMs) {
      if (ms > 120_000) throw new Error('the promise did not settle');
      await this.advance(tickMs);
    }
    return pending;
  }
}

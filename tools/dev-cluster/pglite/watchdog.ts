import { Worker } from 'node:worker_threads';

const unlimitedMs = 2 ** 31 - 1;

/**
 * A timer that also fires while an SQL statement blocks the event loop. PGlite's memory is not
 * shared with other threads, so a second thread uses the inspector to interrupt the main thread,
 * which then runs the callback. A process can have one watchdog.
 */
export class Watchdog {
  private readonly remainingMs = new Int32Array(new SharedArrayBuffer(4)).fill(unlimitedMs);

  /** `onExpired` is called repeatedly until `stop`, possibly in the middle of other code. */
  constructor(onExpired: (overdueMs: number) => void) {
    const { remainingMs } = this;
    const checkWatchdog = (): void => {
      const overdueMs = -Atomics.load(remainingMs, 0);
      if (overdueMs >= 0) onExpired(overdueMs);
    };
    Object.assign(globalThis, { checkWatchdog });
    const workerData = { remainingMs, expression: 'checkWatchdog()' };
    new Worker(new URL('./watchdog-thread.js', import.meta.url), { workerData }).unref();
  }

  get isExpired(): boolean {
    return Atomics.load(this.remainingMs, 0) <= 0;
  }

  start(limitMs: number): void {
    Atomics.store(this.remainingMs, 0, limitMs);
  }

  stop(): void {
    this.start(unlimitedMs);
  }
}

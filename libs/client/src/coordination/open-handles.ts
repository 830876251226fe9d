import { AsyncLocalStorage } from 'node:async_hooks';
import { checkArgument, integer, optional } from './check-options.js';
import type { ClientClock } from '../client-clock.js';
import { abortError } from './errors.js';
import { timerMsMax } from './lease.js';

/** Default of the client option `closeTimeoutMs`. */
export const closeTimeoutMsDefault = 10_000;

export function checkCloseTimeout(closeTimeoutMs: unknown): void {
  checkArgument('MetadClient', 'closeTimeoutMs', closeTimeoutMs, optional(integer(0, timerMsMax)));
}

/** One call of an application's handler. */
interface HandlerCall {
  /** The objects whose `close()` would wait for the handler to end. */
  readonly owners: readonly object[];
  isRunning: boolean;
}

/** The handler calls from which the current asynchronous code was started. */
const enclosingCalls = new AsyncLocalStorage<readonly HandlerCall[]>();

/** Tracks a client's locks, elections, registrations and shard workers, to end them on `close()`. */
export class OpenHandles {
  private readonly closers = new Set<() => Promise<void>>();
  private readonly work = new Set<Promise<unknown>>();
  private closing: Promise<void> | null = null;

  constructor(
    private readonly clock: ClientClock,
    readonly closeTimeoutMs = closeTimeoutMsDefault,
  ) {}

  get isEmpty(): boolean {
    return this.closers.size === 0 && this.work.size === 0;
  }

  get isClosing(): boolean {
    return this.closing !== null;
  }

  /**
   * Registers a function that ends a handle gracefully when the client closes, and returns a
   * function that removes the registration. Throws if the client is already closing.
   */
  add(close: () => Promise<void>): () => void {
    if (this.isClosing) throw clientClosedError();
    this.clock.onLeaseUse?.();
    this.closers.add(close);
    return () => void this.closers.delete(close);
  }

  /** Makes a closing client wait for background work, such as the release of a lock. */
  track(work: Promise<unknown>): void {
    const forget = (): void => void this.work.delete(work);
    this.work.add(work);
    work.then(forget, forget);
  }

  /** Calls an application's handler, and lets `waitForClose` recognize calls from that handler. */
  async runHandler(owners: readonly object[], handler: () => unknown): Promise<void> {
    const call = { owners: [this, ...owners], isRunning: true };
    const outer = (enclosingCalls.getStore() ?? []).filter(({ isRunning }) => isRunning);
    try {
      await enclosingCalls.run([...outer, call], handler);
    } finally {
      call.isRunning = false;
    }
  }

  /**
   * Waits for a handle to finish closing, for at most `closeTimeoutMs`. Returns immediately if the
   * caller is a running handler of that handle, because the handle waits for the handler to end.
   */
  async waitForClose(owner: object, closed: Promise<unknown>): Promise<void> {
    if (!this.isInHandlerOf(owner)) await this.waitWithTimeout(closed);
  }

  /** Returns true if the current code was started by a handler of `owner` that is still running. */
  isInHandlerOf(owner: object): boolean {
    const calls = enclosingCalls.getStore() ?? [];
    return calls.some(({ owners, isRunning }) => isRunning && owners.includes(owner));
  }

  /** Ends all handles and waits for background work, for at most `closeTimeoutMs` in total. */
  closeAll(): Promise<void> {
    if (this.closing !== null) return this.closing;
    // Abort listeners run synchronously below, and must already find the client closing.
    this.closing = Promise.resolve().then(() => this.waitWithTimeout(this.drain()));
    for (const close of [...this.closers]) this.track(enclosingCalls.run([], close));
    return this.closing;
  }

  private async drain(): Promise<void> {
    while (this.work.size > 0) await Promise.allSettled(this.work);
  }

  private waitWithTimeout(work: Promise<unknown>): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = this.clock.after(this.closeTimeoutMs, resolve);
      work.finally(cancel).then(() => resolve(), reject);
    });
  }
}

export const clientClosedError = (): Error => abortError('the client is closed');

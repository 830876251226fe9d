/** Lets a limited number of tasks run at once. The others wait in order of arrival. */
export class SlotQueue {
  private readonly waiting = new Set<() => void>();

  constructor(private free: number) {}

  /** Waits for a slot and returns the function that frees it. Rejects if `signal` is aborted. */
  async take(signal: AbortSignal): Promise<() => void> {
    signal.throwIfAborted();
    if (this.free > 0) this.free -= 1;
    else {
      await new Promise<void>((resolve, reject) => {
        this.waiting.add(resolve);
        signal.addEventListener('abort', () => {
          if (this.waiting.delete(resolve)) reject(signal.reason as Error);
        });
      });
    }
    return () => this.release();
  }

  private release(): void {
    const [next] = this.waiting;
    if (next === undefined) this.free += 1;
    else {
      this.waiting.delete(next);
      next();
    }
  }
}

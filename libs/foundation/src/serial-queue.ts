/** Runs asynchronous tasks one at a time, in the order in which they were added. */
export class SerialQueue {
  private lastEnded: Promise<void> = Promise.resolve();
  private unfinished = 0;

  /** The number of tasks that are running or waiting. */
  get length(): number {
    return this.unfinished;
  }

  /**
   * Runs `task` after all earlier tasks have ended, and never before this call returns. A failure
   * rejects only the returned promise, which the caller must handle; later tasks still run.
   */
  async run<Result>(task: () => Result | PromiseLike<Result>): Promise<Result> {
    const previousEnded = this.lastEnded;
    let end!: () => void;
    this.lastEnded = new Promise((resolve) => (end = resolve));
    this.unfinished += 1;
    try {
      await previousEnded;
      return await task();
    } finally {
      this.unfinished -= 1;
      end();
    }
  }

  /** Resolves when the tasks that were added before this call have succeeded or failed. */
  settled(): Promise<void> {
    return this.lastEnded;
  }
}

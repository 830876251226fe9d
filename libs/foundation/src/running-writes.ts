/**
 * Tracks the writes that are in progress, so that a removal can wait for the writes that would
 * otherwise bring removed data back. `Target` describes what a write stores.
 */
export class RunningWrites<Target> {
  private readonly running = new Map<Promise<unknown>, Target>();

  async track<Result>(target: Target, write: Promise<Result>): Promise<Result> {
    this.running.set(write, target);
    try {
      return await write;
    } finally {
      this.running.delete(write);
    }
  }

  /** Resolves when the matching writes that are running now have succeeded or failed. */
  async settled(matches: (target: Target) => boolean): Promise<void> {
    const writes = [...this.running].filter(([, target]) => matches(target));
    await Promise.allSettled(writes.map(([write]) => write));
  }
}

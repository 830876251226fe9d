import type { Clock } from '@metad/foundation';

/** Times a sequence of disk writes that do not overlap, including a write that never ends. */
export class WriteTimer {
  private startedAt: number | null = null;
  private longestMs: number | null = null;

  constructor(private readonly clock: Clock) {}

  get isRunning(): boolean {
    return this.startedAt !== null;
  }

  /** How long the current write has been running, or 0 if there is none. */
  get runningMs(): number {
    return this.startedAt === null ? 0 : this.clock.monotonic() - this.startedAt;
  }

  start(): void {
    this.startedAt = this.clock.monotonic();
  }

  /** Returns the duration of the write. */
  stop(): number {
    const { runningMs } = this;
    this.longestMs = Math.max(this.longestMs ?? 0, runningMs);
    this.startedAt = null;
    return runningMs;
  }

  /** Returns the longest write since the last call, finished or not, or null if there was none. */
  takeLongestMs(): number | null {
    const { longestMs } = this;
    this.longestMs = null;
    return this.isRunning ? Math.max(longestMs ?? 0, this.runningMs) : longestMs;
  }
}

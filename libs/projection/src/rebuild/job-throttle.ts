import type { Clock } from '@metad/foundation';

/** Thrown when a job is cancelled. The tables that it built are then dropped. */
export class RunCancelled extends Error {
  override readonly name = 'RunCancelled';
}

/** Thrown when the process stops during a job. The job resumes from its checkpoints on restart. */
export class RunSuspended extends Error {
  override readonly name = 'RunSuspended';
}

class RunPaused extends Error {}

/** A job that reaches this share of its rate limit counts as held back by the limit. */
const limitedShare = 0.75;

/** What has been written under one rate limit, which the jobs of a group share. */
export class RateBudget {
  /** The earliest monotonic time at which the rate limit allows more rows. */
  notBefore = 0;
  spentRows = 0;

  /** @param countJobs Returns the number of jobs that write at the same time. */
  constructor(readonly countJobs: () => number = () => 1) {}
}

/** Throttles, pauses and cancels a projection job. The job calls `turn` between two batches. */
export class ProjectionJobThrottle {
  /** Number of times that the job has been paused. */
  pauses = 0;
  private paused = false;
  private ending: Error | null = null;
  /** The functions that wake the waiting calls of `turn`. */
  private readonly sleepers = new Set<() => void>();

  constructor(
    private readonly clock: Clock,
    /** Maximum rows written per second, or null for no limit. */
    readonly rowsPerSecond: number | null,
    private readonly budget = new RateBudget(),
  ) {}

  /** The number of rows that this job, and those that share its rate limit, have written. */
  get spentRows(): number {
    return this.budget.spentRows;
  }

  /** The job's share of one second's rows. Larger batches would make the rate uneven. */
  get batchRowsMax(): number {
    return Math.ceil((this.rowsPerSecond ?? Infinity) / this.budget.countJobs());
  }

  get isPaused(): boolean {
    return this.paused;
  }

  get isEnding(): boolean {
    return this.ending !== null;
  }

  pause(): void {
    this.paused = true;
    this.pauses += 1;
  }

  resume(): void {
    this.paused = false;
    this.wake();
  }

  /** Ends the job: the next call of `turn` throws `reason`, even while the job is paused. */
  end(reason: RunCancelled | RunSuspended): void {
    this.ending ??= reason;
    this.wake();
  }

  /**
   * Counts written rows against the job's rate limit. The next call of `turn` waits until the limit
   * allows more rows.
   */
  spend(rows: number): void {
    const { budget } = this;
    budget.spentRows += rows;
    if (this.rowsPerSecond === null) return;
    const now = this.clock.monotonic();
    budget.notBefore = Math.max(now, budget.notBefore) + (rows / this.rowsPerSecond) * 1_000;
  }

  /** Returns true if the rate limit is the reason why writing `rows` took `durationMs`. */
  hasLimited(rows: number, durationMs: number): boolean {
    if (this.rowsPerSecond === null || rows === 0) return false;
    return (rows / this.rowsPerSecond) * 1_000 >= durationMs * limitedShare;
  }

  /** Resolves when the job may continue. Throws if the job was cancelled or suspended. */
  turn(): Promise<void> {
    return this.waitForTurn('wait');
  }

  /**
   * Runs a scan of tables, which must call the given `turn`. A pause aborts the scan, because other
   * jobs wait for its connection. The scan starts again when the job is resumed.
   */
  async runScan<T>(scan: (turn: () => Promise<void>) => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await scan(() => this.waitForTurn('throw'));
      } catch (error) {
        if (!(error instanceof RunPaused)) throw error;
        await this.turn();
      }
    }
  }

  private async waitForTurn(ifPaused: 'wait' | 'throw'): Promise<void> {
    for (;;) {
      if (this.ending) throw this.ending;
      if (this.paused && ifPaused === 'throw') throw new RunPaused();
      const waitMs = this.paused ? null : this.budget.notBefore - this.clock.monotonic();
      if (waitMs !== null && waitMs <= 0) return;
      await this.sleep(waitMs);
    }
  }

  private wake(): void {
    for (const wake of this.sleepers) wake();
  }

  private sleep(ms: number | null): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.sleepers.delete(wake);
        cancel();
        resolve();
      };
      const cancel = ms === null ? () => undefined : this.clock.after(ms, wake);
      this.sleepers.add(wake);
    });
  }
}

import { alignedTime, type Clock } from './clock.js';

/** Runs a task repeatedly. Each run starts about `everyMs` after the previous run has ended. */
export class PeriodicTask {
  private cancel: () => void = () => undefined;
  private currentRun: Promise<void> | null = null;
  private isStopped = false;

  constructor(
    private readonly clock: Clock,
    private readonly everyMs: number,
    private readonly round: () => Promise<void> | void,
    /**
     * Receives the error of a failed run, and the next run is still scheduled. Without this
     * handler, a failed run ends the process.
     */
    private readonly onError?: (error: unknown) => void,
  ) {}

  start(firstAfterMs = this.everyMs): void {
    if (this.isStopped) return;
    const { clock, run } = this;
    this.cancel =
      clock.at?.(alignedTime(clock, clock.monotonic() + firstAfterMs, firstAfterMs), run) ??
      clock.after(firstAfterMs, run);
  }

  /** Stops the task permanently. Resolves when the current run has ended. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.cancel();
    await this.currentRun;
  }

  private readonly run = (): void => {
    try {
      const ended = this.round();
      if (ended !== undefined) {
        this.currentRun = ended.catch(this.reportError).then(() => this.start());
        return;
      }
    } catch (error) {
      this.reportError(error);
    }
    this.start();
  };

  private readonly reportError = (error: unknown): void => {
    if (this.onError === undefined) throw error;
    this.onError(error);
  };
}

import type { Clock } from './clock.js';

/** Runs a task repeatedly. Each run starts `everyMs` after the previous run has ended. */
export class Rounds {
  private cancel: () => void = () => undefined;
  private atWork: Promise<void> | null = null;
  private isOver = false;

  constructor(
    private readonly clock: Clock,
    private readonly everyMs: number,
    private readonly round: () => Promise<void> | void,
    /**
     * Receives the error of a failed run, and the next run is still scheduled. Without this
     * handler, a failed run ends the process.
     */
    private readonly onTrouble?: (error: unknown) => void,
  ) {}

  start(firstAfterMs = this.everyMs): void {
    if (!this.isOver) this.cancel = this.clock.after(firstAfterMs, this.run);
  }

  /** Stops the task permanently. Resolves when the current run has ended. */
  async stop(): Promise<void> {
    this.isOver = true;
    this.cancel();
    await this.atWork;
  }

  private readonly run = (): void => {
    try {
      const ended = this.round();
      if (ended !== undefined) {
        this.atWork = ended.catch(this.tell).then(() => this.start());
        return;
      }
    } catch (error) {
      this.tell(error);
    }
    this.start();
  };

  private readonly tell = (error: unknown): void => {
    if (this.onTrouble === undefined) throw error;
    this.onTrouble(error);
  };
}

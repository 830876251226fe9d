import type { Clock } from '@metad/foundation';

/** A delay that can be ended early by calling `wake`. */
export class InterruptibleSleep {
  private end: () => void = () => undefined;

  constructor(private readonly clock: Clock) {}

  async take(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      const cancel = this.clock.after(ms, resolve);
      this.end = () => {
        cancel();
        resolve();
      };
    });
    this.end = () => undefined;
  }

  wake(): void {
    this.end();
  }
}

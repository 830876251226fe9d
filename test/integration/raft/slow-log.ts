import type { Clock } from '@metad/foundation';
import { MemoryNodeLog, type MemoryLogContent } from '@metad/raft/testing';

/** An in-memory log whose durable writes take a given time. */
export class SlowLog extends MemoryNodeLog {
  private delayMs = 0;
  private readonly hanging: (() => void)[] = [];

  constructor(
    content: MemoryLogContent,
    private readonly clock: Clock,
  ) {
    super(content);
  }

  /** With `Infinity`, writes hang until the next call. */
  setDelay(delayMs: number): void {
    this.delayMs = delayMs;
    for (const resolve of this.hanging.splice(0)) resolve();
  }

  override async append(...args: Parameters<MemoryNodeLog['append']>): Promise<void> {
    await super.append(...args);
    await this.probeDisk();
  }

  override async probeDisk(): Promise<void> {
    if (this.delayMs === 0) return;
    await new Promise<void>((resolve) => {
      if (this.delayMs === Infinity) this.hanging.push(resolve);
      else this.clock.after(this.delayMs, resolve);
    });
  }
}

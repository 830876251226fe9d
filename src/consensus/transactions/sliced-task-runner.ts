import type { Clock } from '@metad/foundation';
import type { EventLoopScheduler } from '@metad/raft';

const sliceMs = 10;

/**
 * Runs synchronous tasks in order, and lets the event loop turn whenever they have taken `sliceMs`.
 * One read index can release many dry runs at once, which together would delay Raft's heartbeats.
 */
export class SlicedTaskRunner {
  private spentMs = 0;
  private pause: Promise<void> | null = null;

  constructor(
    private readonly clock: Pick<Clock, 'monotonic'>,
    private readonly turns: EventLoopScheduler,
  ) {}

  async run<Result>(task: () => Result): Promise<Result> {
    while (this.pause !== null) await this.pause;
    const startedAt = this.clock.monotonic();
    try {
      return task();
    } finally {
      this.spentMs += this.clock.monotonic() - startedAt;
      if (this.spentMs >= sliceMs) this.endSlice();
    }
  }

  private endSlice(): void {
    this.spentMs = 0;
    this.pause = new Promise((resolve) =>
      this.turns.next(() => {
        this.pause = null;
        resolve();
      }),
    );
  }
}

import type { PartitionId } from '@metad/foundation';
import { backOffMs, defaultBackOff } from '../processor/delivery.js';
import type { ProcessorPorts } from '../processor/processor-options.js';
import { InterruptibleSleep } from '../processor/sleep.js';

/** Minimum intervals, in milliseconds, between polls of the checkpoints that other nodes write. */
const POLL_INTERVAL_MS = {
  /** Poll interval when a reader has just started to wait, or is waiting and a hint has arrived. */
  awaitedAndHinted: 5,
  /** Poll interval when a reader is waiting and no hint has arrived, because hints may be lost. */
  awaited: 50,
  /** Poll intervals when no reader is waiting: after a hint, and without one. */
  hinted: 100,
  behind: 250,
} as const;

export interface CheckpointPollerPorts extends Pick<ProcessorPorts, 'clock' | 'hints'> {
  /**
   * Returns the partitions that other nodes write and that a reader on this node is waiting for.
   */
  awaited(): readonly PartitionId[];
  /**
   * Returns the partitions that other nodes write and whose tables appear to lag behind the log.
   */
  behind(): readonly PartitionId[];
  /** Reads the checkpoints of the given partitions from the database. */
  look(partitions: readonly PartitionId[]): Promise<void>;
}

/**
 * Polls the checkpoints that other nodes write, independently of this node's own writes. It polls
 * periodically, and sooner after a hint that rows were written. Polls never overlap and keep a
 * minimum interval, however many hints arrive.
 */
export class CheckpointPoller {
  private readonly pause: InterruptibleSleep;
  private lookedAt = -Infinity;
  private isHinted = false;
  private isStopped = false;
  private running: Promise<void> = Promise.resolve();

  constructor(private readonly ports: CheckpointPollerPorts) {
    this.pause = new InterruptibleSleep(ports.clock);
  }

  start(): void {
    this.running = this.run();
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    this.pause.wake();
    await this.running;
  }

  /** Brings the next poll forward, because another node has written or a reader started to wait. */
  hurry(): void {
    this.isHinted = true;
    this.pause.wake();
  }

  private async run(): Promise<void> {
    for (let failures = 0; !this.isStopped;) {
      const awaited = this.ports.awaited();
      const leftMs =
        this.lookedAt + this.everyMs(awaited.length > 0) - this.ports.clock.monotonic();
      if (leftMs > 0) {
        await this.pause.take(leftMs);
        continue;
      }
      try {
        await this.look(awaited);
        failures = 0;
      } catch {
        // The processor uses the same database and reports its errors, so only back off here.
        this.lookedAt = this.ports.clock.monotonic() + backOffMs(defaultBackOff, failures);
        failures += 1;
      }
    }
  }

  private async look(awaited: readonly PartitionId[]): Promise<void> {
    this.isHinted = false;
    this.lookedAt = this.ports.clock.monotonic();
    if (awaited.length > 0) this.ports.hints?.publish({ what: 'awaited', partitions: awaited });
    await this.ports.look([...new Set([...awaited, ...this.ports.behind()])]);
  }

  private everyMs(isAwaited: boolean): number {
    if (isAwaited)
      return this.isHinted ? POLL_INTERVAL_MS.awaitedAndHinted : POLL_INTERVAL_MS.awaited;
    return this.isHinted ? POLL_INTERVAL_MS.hinted : POLL_INTERVAL_MS.behind;
  }
}

import { backoffMs, type PartitionId } from '@metad/foundation';
import { defaultBackoff } from '../processor/delivery.js';
import type { ProjectionProcessorDependencies } from '../processor/processor-options.js';
import { InterruptibleSleep } from '../processor/interruptible-sleep.js';

/** Minimum intervals, in milliseconds, between polls of the checkpoints that other nodes write. */
const POLL_INTERVAL_MS = {
  /**
   * The shortest interval between checkpoint polls. It applies right after a query starts to wait
   * for rows, and when another node announces a write while a query is waiting.
   */
  awaitedAndHinted: 5,
  /**
   * Poll interval while a query is waiting for rows and no node has announced a write. Polling is
   * still needed because announcements can be lost.
   */
  awaited: 50,
  /**
   * Intervals between checkpoint polls while no query is waiting for rows. The `hinted` interval
   * applies after another node has announced a write. Otherwise the `behind` interval applies.
   */
  hinted: 100,
  behind: 250,
} as const;

export interface CheckpointPollerDependencies extends Pick<
  ProjectionProcessorDependencies,
  'clock' | 'hints'
> {
  /**
   * Returns the partitions whose rows another node writes to the shared tables, and for which a
   * query on this node is waiting until those rows arrive.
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
 * Polls the database for the checkpoints that other nodes write. Polls run periodically, and sooner
 * after another node announces that it has written rows. Polls never overlap and keep a minimum
 * interval, however many announcements arrive.
 */
export class CheckpointPoller {
  private readonly pause: InterruptibleSleep;
  private lookedAt = -Infinity;
  private isHinted = false;
  private isStopped = false;
  private running: Promise<void> = Promise.resolve();

  constructor(private readonly ports: CheckpointPollerDependencies) {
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

  /**
   * Schedules the next checkpoint poll sooner. Called when another node announces that it has
   * written rows, or when a query starts to wait for rows.
   */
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
        // Back off without reporting the error. The projection processor uses the same database,
        // and already reports database failures.
        this.lookedAt = this.ports.clock.monotonic() + backoffMs(defaultBackoff, failures);
        // oxlint-disable-next-line no-useless-assignment -- The next iteration reads the value.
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

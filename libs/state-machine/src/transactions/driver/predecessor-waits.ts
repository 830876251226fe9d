import type { Clock } from '@metad/foundation';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';

/** The longest wait of a command for a predecessor that has not reached its leader. */
const arrivalWaitMs = 100;
/** Beyond this number, the oldest read is forgotten, and a successor that names it must be retried. */
const pausedReadsMax = 4_096;

/**
 * Tracks the commands that have reached this node as their leader, and lets their successors wait for
 * them. The quota `commands` of the successors' nodes bounds the number of waiters.
 */
export class PredecessorWaits {
  /** The ids of the commands that have been passed on for proposal, and have not ended. */
  private readonly started = new Set<string>();
  /** The number of attempts with each id that wait for predecessors, or are transactions across partitions. */
  private readonly present = new Map<string, number>();
  private readonly pausedReads = new Set<string>();
  private readonly waiters = new Map<string, Set<() => void>>();

  constructor(private readonly clock: Clock) {}

  hasStarted(commandId: string): boolean {
    return this.started.has(commandId);
  }

  start(commandId: string): void {
    this.started.add(commandId);
    this.wake(commandId);
  }

  end(commandId: string): void {
    this.started.delete(commandId);
    this.wake(commandId);
  }

  /** Keeps the command's successors waiting until `leave` is called. */
  enter(commandId: string): void {
    this.present.set(commandId, (this.present.get(commandId) ?? 0) + 1);
  }

  leave(commandId: string): void {
    const count = (this.present.get(commandId) ?? 0) - 1;
    if (count > 0) this.present.set(commandId, count);
    else this.present.delete(commandId);
    this.wake(commandId);
  }

  /** A transaction that only reads is answered during a pause, but gets no outcome in the log. */
  recordPausedRead(namespace: string, commandId: string): void {
    const { pausedReads } = this;
    pausedReads.add(`${namespace}/${commandId}`);
    const [oldest = ''] = pausedReads;
    if (pausedReads.size > pausedReadsMax) pausedReads.delete(oldest);
  }

  hasReadDuringPause(namespace: string, commandId: string): boolean {
    return this.pausedReads.has(`${namespace}/${commandId}`);
  }

  /** Makes the command's waiters check it again. They continue in a later microtask. */
  wake(commandId: string): void {
    const row = this.waiters.size === 0 ? undefined : this.waiters.get(commandId);
    if (row === undefined) return;
    this.waiters.delete(commandId);
    for (const check of row) check();
  }

  /**
   * Resolves with true once `isDone` has been true for each of the commands. Resolves with false after
   * `lockWaitMs`, or as soon as the awaited command is absent and the time for its arrival has passed.
   */
  waitFor(
    commandIds: readonly string[],
    isDone: (commandId: string) => boolean,
    awaitsArrival: boolean,
  ): Promise<boolean> {
    const { waiters, clock } = this;
    const missing = commandIds.toReversed();
    let mayArrive = awaitsArrival;
    return new Promise((resolve) => {
      let awaited: string | undefined;
      const forget = (): void => {
        if (awaited === undefined) return;
        const row = waiters.get(awaited);
        row?.delete(check);
        if (row?.size === 0) waiters.delete(awaited);
      };
      const finish = (result: boolean): void => {
        forget();
        cancelTimer();
        resolve(result);
      };
      const check = (): void => {
        forget();
        while ((awaited = missing.at(-1)) !== undefined && isDone(awaited)) missing.pop();
        if (awaited === undefined) finish(true);
        else if (!mayArrive && !this.started.has(awaited) && !this.present.has(awaited))
          finish(false);
        else waiters.set(awaited, (waiters.get(awaited) ?? new Set()).add(check));
      };
      let cancelTimer = clock.after(arrivalWaitMs, () => {
        const leftMs = TRANSACTION_LIMITS.lockWaitMs - arrivalWaitMs;
        cancelTimer = clock.after(leftMs, () => finish(false));
        mayArrive = false;
        check();
      });
      check();
    });
  }
}

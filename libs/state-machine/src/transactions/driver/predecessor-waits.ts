import type { Clock } from '@metad/foundation';

/** The longest wait of a command for those that its field `after` names. */
export const predecessorWaitMs = 100;

/**
 * Restores the order of commands that have reached the leader through different nodes. The state machine
 * enforces the field `after`; this class only saves retries and keeps futile entries out of the log.
 * The quota `commands` bounds the number of waiters.
 */
export class PredecessorWaits {
  /** The ids of the commands that have been passed on for proposal, and have not ended. */
  private readonly started = new Set<string>();
  private readonly waiters = new Map<string, Set<(commandId: string) => void>>();

  constructor(private readonly clock: Clock) {}

  hasStarted(commandId: string): boolean {
    return this.started.has(commandId);
  }

  /** The command's waiters continue in a later microtask, and therefore behind its proposal. */
  start(commandId: string): void {
    this.started.add(commandId);
    if (this.waiters.size === 0) return;
    for (const wake of this.waiters.get(commandId) ?? []) wake(commandId);
  }

  end(commandId: string): void {
    this.started.delete(commandId);
  }

  /** Resolves with true once all of the commands have started, or with false after `predecessorWaitMs`. */
  waitFor(commandIds: readonly string[]): Promise<boolean> {
    const { waiters } = this;
    const missing = new Set(commandIds);
    return new Promise((resolve) => {
      const forget = (commandId: string): void => {
        missing.delete(commandId);
        const row = waiters.get(commandId);
        row?.delete(wake);
        if (row?.size === 0) waiters.delete(commandId);
      };
      const wake = (commandId: string): void => {
        forget(commandId);
        if (missing.size > 0) return;
        cancelTimer();
        resolve(true);
      };
      const cancelTimer = this.clock.after(predecessorWaitMs, () => {
        for (const commandId of missing) forget(commandId);
        resolve(false);
      });
      for (const commandId of missing)
        waiters.set(commandId, (waiters.get(commandId) ?? new Set()).add(wake));
    });
  }
}

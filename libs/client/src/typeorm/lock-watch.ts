import { describeBlockers, type Blocker } from './server-sessions.js';

export const LOCK_NOT_AVAILABLE = '55P03';

/** A statement has exceeded `lock_timeout`. It keeps the SQLSTATE of its cause. */
export class LockTimeoutError extends Error {
  readonly code = LOCK_NOT_AVAILABLE;
  readonly severity = 'ERROR';
  /** True if only transactions of read models or checkpoint stores were in the way. */
  readonly isBehindPeer: boolean;

  constructor(blockers: readonly Blocker[], cause: unknown) {
    const holder = describeBlockers(blockers) || 'another session';
    super(`the wait for a lock that ${holder} holds has timed out`, { cause });
    this.isBehindPeer = blockers.length > 0 && blockers.every(({ isPeer }) => isPeer);
  }
}

export const isBehindPeer = (error: unknown): boolean =>
  error instanceof LockTimeoutError && error.isBehindPeer;

/** Finds out whom a transaction waits for while it waits, because PostgreSQL's timeout does not say. */
export class LockWatch {
  /** The blockers that were last seen. They outlast their wait, so that its error can name them. */
  latestBlockers: readonly Blocker[] = [];
  private isLooking = false;
  /** The number of waits that have ended. A look that outlasts its wait reports nothing. */
  private endedWaits = 0;

  constructor(
    private readonly findBlockers: () => Promise<readonly Blocker[]>,
    private readonly onBlocked?: (blockers: readonly Blocker[]) => void,
  ) {}

  async look(): Promise<void> {
    if (this.isLooking) return;
    this.isLooking = true;
    const { endedWaits } = this;
    // The transaction itself reports a database that fails.
    const blockers = await this.findBlockers().catch(() => []);
    this.isLooking = false;
    if (endedWaits !== this.endedWaits) return;
    if (blockers.length > 0) this.latestBlockers = blockers;
    this.onBlocked?.(blockers);
  }

  endWait(): void {
    this.endedWaits += 1;
    this.onBlocked?.([]);
  }
}

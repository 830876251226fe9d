/**
 * Where fsync runs: on the calling thread (`blocking`), in the thread pool (`pool`), or chosen from
 * recent latency (`adaptive`).
 */
export type FsyncMode = 'adaptive' | 'blocking' | 'pool';

const FAST_MS = 0.7;
const STALL_MS = 5;
const PENALTY_SYNCS = 2000;

/**
 * Chooses whether the next fsync blocks the calling thread or runs in the thread pool. On a fast
 * device, a blocking fsync costs about a third less than one in the pool. On a slow device, it
 * delays Raft heartbeats. Mode `adaptive` therefore blocks only while fsyncs are fast, and uses the
 * pool for 2,000 fsyncs after a slow one. The first slow fsync still blocks the event loop for its
 * full duration.
 */
export class FsyncStrategy {
  private averageMs = FAST_MS * 2;
  private penalty = 0;
  lastMs = 0;

  constructor(private readonly mode: FsyncMode) {}

  blocking(): boolean {
    if (this.mode !== 'adaptive') return this.mode === 'blocking';
    return this.penalty === 0 && this.averageMs < FAST_MS;
  }

  recordDuration(ms: number): void {
    this.lastMs = ms;
    this.averageMs += (ms - this.averageMs) / 16;
    if (ms > STALL_MS) this.penalty = PENALTY_SYNCS;
    else if (this.penalty > 0) this.penalty -= 1;
  }
}

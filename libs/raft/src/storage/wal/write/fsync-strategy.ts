/**
 * Where fsync runs: on the calling thread (`blocking`), in the thread pool (`pool`), or chosen from
 * recent latency (`adaptive`).
 */
export type SyncMode = 'adaptive' | 'blocking' | 'pool';

const FAST_MS = 0.7;
const STALL_MS = 5;
const PENALTY_SYNCS = 2000;

/**
 * Chooses whether the next fsync blocks the calling thread or uses the thread pool. Blocking costs
 * a third less on a fast device, but delays heartbeats on a slow one. Mode `adaptive` therefore
 * blocks only while syncs are fast, and uses the pool for 2,000 syncs after a stall. An unexpected
 * stall still blocks the event loop once, for its full duration.
 */
export class FsyncStrategy {
  private averageMs = FAST_MS * 2;
  private penalty = 0;
  lastMs = 0;

  constructor(private readonly mode: SyncMode) {}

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

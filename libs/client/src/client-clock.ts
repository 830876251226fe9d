import type { Clock } from '@metad/foundation';

export interface ClientClock extends Clock {
  /** Called when the client starts work that renews leases. Only `MemoryMetad` implements it. */
  onLeaseUse?(): void;
  /** Returns true once the client's `MemoryMetad` is closing, after which nobody else can get a lock. */
  isClusterClosing?(): boolean;
  /** Returns the time that a running `MemoryMetad.advance` has yet to simulate. */
  msLeftToAdvance?(): number;
  /**
   * The clock of watches, if it is not this one. `MemoryMetad` gives them the real time, because it sends
   * no heartbeats and loses no messages while it advances.
   */
  readonly forWatches?: Clock;
  /**
   * The clock for the age of a cache, if it is not this one. Only `MemoryMetad` has it, because its
   * `advance` moves the wall clock, which a cache would take for a suspension of the machine.
   */
  readonly forCacheAge?: Clock;
}

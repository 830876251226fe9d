import type { LatencySummary } from './histogram.js';

/** Determines when the load generator sends requests: in a closed loop or an open loop. */
export type Arrival =
  /**
   * Closed loop: each reply triggers the next request. Shows peak throughput but hides queueing.
   */
  | { readonly kind: 'closed'; readonly outstanding: number }
  /**
   * Open loop: requests are sent on a fixed schedule, regardless of replies. Latency counts from
   * the scheduled send time, so a server stall affects every delayed request (no coordinated
   * omission).
   */
  | { readonly kind: 'open'; readonly perSecond: number; readonly outstandingMax: number };

export type Operation = 'insert' | 'put' | 'get' | 'transact';

export type RecordPair = readonly [number, number];

/** Describes one measurement interval that a load process is to run. */
export interface LoadPlan {
  readonly operation: Operation;
  readonly arrival: Arrival;
  /** Duration of the measurement. `insert` ignores it and ends after `records` operations. */
  readonly seconds: number;
  readonly warmupSeconds: number;
  /** Number of records. Requests pick one at random; `insert` writes each once, in order. */
  readonly records: number;
  /** The records that `transact` writes. No two outstanding requests use the same pair. */
  readonly pairs?: readonly RecordPair[];
  readonly valueBytes: number;
  /** Processes whose CPU time, including that of their children, counts as server CPU time. */
  readonly serverPids: readonly number[];
}

export interface LoadResult {
  readonly perSecond: number;
  readonly completed: number;
  readonly failed: number;
  /** Number of open-loop requests that were due but never sent, because too many were in flight. */
  readonly unsent: number;
  readonly seconds: number;
  /** Request latencies in microseconds. */
  readonly latency: LatencySummary;
  /** Average number of cores in use. `others` counts unrelated processes on the machine. */
  readonly cores: { readonly load: number; readonly servers: number; readonly others: number };
  readonly firstError: string | null;
}

import type { ErrorCode, MetadError } from '@metad/contract';

/** The result and timing of one finished command or query, passed to `onCall`. */
export interface CallReport {
  readonly kind: 'command' | 'query';
  readonly namespace: string;
  readonly name: string;
  /** The partition whose leader was called directly, or null if the call was sent to any node. */
  readonly partition: number | null;
  readonly attempts: number;
  readonly durationMs: number;
  /** `ok`, an error code, or `ABORTED` if the caller's abort signal ended the call. */
  readonly result: 'ok' | 'ABORTED' | ErrorCode;
}

/** Describes a failed attempt that is about to be retried, passed to `onRetry`. */
export interface RetryReport {
  readonly kind: 'command' | 'query';
  readonly namespace: string;
  readonly name: string;
  /** Number of attempts made so far. */
  readonly attempts: number;
  /** Delay before the next attempt, in milliseconds. */
  readonly waitMs: number;
  readonly error: MetadError;
}

/** Counters of calls, retries and failures since the client was created. */
export interface ClientStatistics {
  readonly calls: number;
  readonly failed: number;
  readonly retries: number;
  readonly timeouts: number;
  readonly noResponders: number;
  readonly disconnects: number;
  readonly mapRefreshes: number;
  /** Number of requests that are in flight or waiting for the NATS connection. */
  readonly pending: number;
}

/** Request counts and total processing time for one type of request since the node started. */
export class EndpointStatistics {
  requests = 0;
  errors = 0;
  /** Number of requests that have been received but not yet answered. */
  inFlight = 0;
  lastError = '';
  /** Total processing time in milliseconds, including the wait for consensus. */
  totalMs = 0;

  /** Records the end of an in-flight request. `startedAt` is a `performance.now()` value. */
  ended(startedAt: number, error: string | null): void {
    this.inFlight -= 1;
    this.record(performance.now() - startedAt, error);
  }

  /** Counts one request. `error` is the text of its error reply, or null if it succeeded. */
  record(ms: number, error: string | null): void {
    this.requests += 1;
    this.totalMs += ms;
    if (error === null) return;
    this.errors += 1;
    this.lastError = error;
  }
}

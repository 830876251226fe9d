import { Histogram } from '../load/histogram.js';

export const outstanding = 64;
const roundMs = 3_000;
const warmUpMs = 1_000;

export interface Rate {
  readonly perSecond: number;
  /** Median latency in microseconds. */
  readonly p50: number;
  readonly p99: number;
  /** Number of calls, including the warm-up. Used to compute CPU time per call. */
  readonly calls: number;
}

/** Measures throughput and latency for one round, with `callers` calls in flight. */
export async function measure(call: () => Promise<unknown>, callers = outstanding): Promise<Rate> {
  const warmUp = new Histogram();
  await drive(call, callers, warmUpMs, warmUp);
  const times = new Histogram();
  const startedAt = performance.now();
  await drive(call, callers, roundMs, times);
  const perSecond = Math.round((times.count / (performance.now() - startedAt)) * 1_000);
  const [p50, p99] = [times.quantile(0.5), times.quantile(0.99)];
  return { perSecond, p50, p99, calls: warmUp.count + times.count };
}

async function drive(
  call: () => Promise<unknown>,
  callers: number,
  ms: number,
  times: Histogram,
): Promise<void> {
  const endsAt = performance.now() + ms;
  const worker = async (): Promise<void> => {
    for (let at = performance.now(); at < endsAt; at = performance.now()) {
      await call();
      times.record((performance.now() - at) * 1_000);
    }
  };
  await Promise.all(Array.from({ length: callers }, worker));
}

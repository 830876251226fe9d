import type { ClientKind } from '../peers/peer.js';
import type { LoadPlan, LoadResult } from './load-plan.js';
import type { SystemUnderTest } from './system-under-test.js';

/** A workload and its name in result tables, such as `commands@256`. */
export interface Load {
  readonly name: string;
  readonly plan: Omit<LoadPlan, 'serverPids' | 'seconds' | 'warmupSeconds'>;
  /** The client implementation that sends the requests. Defaults to `lean`. */
  readonly client?: ClientKind;
}

export interface RoundOptions {
  readonly rounds: number;
  readonly seconds: number;
  readonly warmupSeconds: number;
  /** Maximum number of times to repeat a round that other processes disturbed. */
  readonly repeatsMax: number;
  /**
   * Deadline on the `performance.now()` clock. Rounds after the first are skipped if they would
   * probably end after it.
   */
  readonly endsAt?: number;
  /** Hook that is awaited before each measurement of a system. */
  ready?(side: SystemUnderTest): Promise<void>;
}

/** Medians over the rounds; latencies in microseconds. */
export interface Measured {
  readonly perSecond: number;
  readonly p50: number;
  readonly p99: number;
  readonly failed: number;
  readonly cores: LoadResult['cores'];
  /** Combined server and client CPU time per operation, which varies less than throughput. */
  readonly cpuMicros: number;
  readonly firstError: string | null;
  readonly rounds: readonly LoadResult[];
}

/** A round counts as disturbed if unrelated processes used more than this many cores. */
const othersMax = 0.3;
/** Maximum number of times to repeat a measurement during which a leader changed. */
const electionsMax = 2;

/**
 * Measures one workload on all systems, reversing their order in each round, so that drift on the
 * machine (heat, other processes, the page cache) affects all systems equally.
 */
export async function measureAlternating(
  sides: readonly SystemUnderTest[],
  load: Load,
  options: RoundOptions,
): Promise<Map<string, Measured>> {
  const results = new Map<string, LoadResult[]>(sides.map((side) => [side.label, []]));
  const startedAt = performance.now();
  for (let round = 0; round < options.rounds; round += 1) {
    const order = round % 2 === 0 ? sides : [...sides].reverse();
    const now = performance.now();
    if (round > 0 && now + (now - startedAt) / round > (options.endsAt ?? Infinity)) break;
    for (const side of order) {
      await options.ready?.(side);
      const result = await oneRound(side, load, options);
      // Let background work finish so that it does not affect the next measurement.
      await side.servers.settled?.();
      results.get(side.label)?.push(result);
      console.log(`  ${load.name} ${side.label} round ${round + 1}: ${formatLoadResult(result)}`);
    }
  }
  return new Map([...results].map(([label, rounds]) => [label, medians(rounds)]));
}

async function oneRound(
  side: SystemUnderTest,
  load: Load,
  options: RoundOptions,
): Promise<LoadResult> {
  const { seconds, warmupSeconds } = options;
  let best: LoadResult | null = null;
  for (let repeat = 0; repeat <= options.repeatsMax; repeat += 1) {
    const result = await betweenElections(side, () =>
      side.run({ ...load.plan, seconds, warmupSeconds }, load.client),
    );
    if (!best || result.cores.others < best.cores.others) best = result;
    if (best.cores.others <= othersMax) break;
  }
  return best as LoadResult;
}

/** Runs a measurement and repeats it if a leader changed, to keep elections out of the result. */
async function betweenElections(
  side: SystemUnderTest,
  run: () => Promise<LoadResult>,
): Promise<LoadResult> {
  for (let elections = 0; ; elections += 1) {
    const before = await side.leaders();
    const result = await run();
    if (elections === electionsMax || before === (await side.leaders())) return result;
    console.log(`  ${side.label}: a leader changed during the round; repeating it`);
  }
}

export function formatLoadResult(result: LoadResult): string {
  const { perSecond, latency, cores, failed, unsent, firstError } = result;
  const rate = `${perSecond}/s p50 ${millis(latency.p50)} p99 ${millis(latency.p99)} ms`;
  const use = `cores load ${cores.load} servers ${cores.servers} others ${cores.others}`;
  const trouble = failed + unsent > 0 ? ` failed ${failed} unsent ${unsent}: ${firstError}` : '';
  return `${rate}, ${cpuMicrosOf(result).toFixed(0)} µs CPU each, ${use}${trouble}`;
}

export function medians(rounds: readonly LoadResult[]): Measured {
  const of = (pick: (result: LoadResult) => number): number => median(rounds.map(pick));
  return {
    perSecond: Math.round(of((r) => r.perSecond)),
    p50: of((r) => r.latency.p50),
    p99: of((r) => r.latency.p99),
    failed: rounds.reduce((sum, r) => sum + r.failed, 0),
    cores: {
      load: of((r) => r.cores.load),
      servers: of((r) => r.cores.servers),
      others: of((r) => r.cores.others),
    },
    cpuMicros: Math.round(of((r) => cpuMicrosOf(r)) * 10) / 10,
    firstError: rounds.find((r) => r.firstError !== null)?.firstError ?? null,
    rounds,
  };
}

/**
 * Returns the throughput of `a` divided by that of `b`, or 0 if there is nothing to compare. Uses
 * the median of the per-round ratios, because background noise affects adjacent measurements alike.
 */
export function medianThroughputRatio(a: Measured | undefined, b: Measured | undefined): number {
  const ratios = (a?.rounds ?? []).flatMap(({ perSecond }, turn) => {
    const other = b?.rounds[turn]?.perSecond ?? 0;
    return other > 0 ? [perSecond / other] : [];
  });
  return Math.round(median(ratios) * 100) / 100;
}

function cpuMicrosOf({ cores, perSecond }: LoadResult): number {
  return perSecond === 0 ? 0 : ((cores.load + cores.servers) * 1e6) / perSecond;
}

/** Returns the median, or 0 for an empty list. For an even count, averages the middle two. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const high = sorted[middle] ?? 0;
  if (sorted.length % 2 === 1) return high;
  return ((sorted[middle - 1] ?? high) + high) / 2;
}

export const millis = (micros: number): string => (micros / 1000).toFixed(micros < 10_000 ? 2 : 1);

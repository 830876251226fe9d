import type { LoadResult } from '../../load/load-plan.js';
import {
  formatLoadResult,
  medians,
  medianThroughputRatio,
  type Measured,
} from '../../load/rounds.js';
import type { MetadOptions } from '../../peers/metad/servers.js';
import type { VersusOptions } from '../versus.js';
import { RetentionCluster } from './retention-cluster.js';

/** The shortest period that a policy allows. It has the most trims per command. */
const periodSeconds = 8;
const arrival = { kind: 'closed', outstanding: 256 } as const;
const defaultRounds = 2;
/** A busy node rests for up to a minute after a pass, so a shorter round could miss its cost. */
const roundSeconds = 90;
const jitWarmupSeconds = 10;
/** A round with trimming begins when as much work is pending as will be pending at its end. */
const warmupSeconds = { trimmed: 4 * periodSeconds, untrimmed: 2 };

interface Throughput {
  readonly trimmed: Measured;
  readonly untrimmed: Measured;
  /** The median of the rounds' ratios of the rate with trimming to the rate without. */
  readonly ratio: number;
}

/**
 * Compares peak throughput with and without trimming, in paired rounds of alternating order. One
 * cluster runs both halves of a pair, because a second cluster would trim during the first one's turn.
 */
export function measureThroughput(options: VersusOptions & MetadOptions): Promise<Throughput> {
  return RetentionCluster.use('throughput', options, async (cluster) => {
    const results = { trimmed: [] as LoadResult[], untrimmed: [] as LoadResult[] };
    const order: (keyof typeof results)[] = ['untrimmed', 'trimmed'];
    const rounds = options.rounds ?? (options.quick ? 1 : defaultRounds);
    await cluster.update(arrival, jitWarmupSeconds);
    for (let round = 1; round <= rounds; round += 1) {
      for (const mode of order) {
        await cluster.keep(mode === 'trimmed' ? periodSeconds : null);
        await cluster.removeHistory();
        const result = await cluster.update(arrival, roundSeconds, warmupSeconds[mode]);
        results[mode].push(result);
        console.log(`  ${mode} round ${round}: ${formatLoadResult(result)}`);
      }
      order.reverse();
    }
    const [trimmed, untrimmed] = [medians(results.trimmed), medians(results.untrimmed)];
    const ratio = medianThroughputRatio(trimmed, untrimmed);
    return { trimmed, untrimmed, ratio };
  });
}

import type { Build } from '../../../test/cluster/process/release-builds.js';
import { SystemUnderTest } from '../../load/system-under-test.js';
import { resumeExclusively } from '../../load/wake.js';
import { startMetad, type MetadOptions, type MetadServers } from '../../peers/metad/servers.js';
import type { Builds } from './builds.js';
import { rounded, summarize, type Heading, type Round } from './summary.js';

export type Side = SystemUnderTest<MetadServers>;

export interface Comparison extends Heading {
  readonly rounds: number;
  /** The number of rounds that run first and are not counted. */
  readonly warmUpRounds?: number;
  /** True if a round is so short that waking a suspended cluster would distort it. */
  readonly isBrief?: boolean;
  readonly measure: (side: Side, build: Build) => Promise<number>;
}

/** Two clusters with the same settings: one runs this build, and the other runs the baseline. */
export class ClusterPair {
  readonly sides: Side[] = [];

  private constructor(private readonly builds: Builds) {}

  /**
   * Starts both clusters, and kills them when `work` has ended. They start at the same time, because
   * the page cache may otherwise have evicted the log segments of only the older one.
   */
  static async use<T>(
    builds: Builds,
    options: MetadOptions,
    work: (pair: ClusterPair) => Promise<T>,
  ): Promise<T> {
    const pair = new ClusterPair(builds);
    try {
      const starts = Object.entries(builds).map(async ([label, build], place) => {
        const start = (directory: string) => startMetad({ ...options, directory, build, place });
        pair.sides[place] = await SystemUnderTest.start(label, options.directory, start);
      });
      await Promise.allSettled(starts);
      await Promise.all(starts);
      return await work(pair);
    } finally {
      await Promise.all(pair.sides.map((side) => side.kill()));
    }
  }

  /** Measures both clusters, and returns the line of the result. */
  async compare(comparison: Comparison): Promise<string> {
    return summarize(comparison, await this.measure(comparison));
  }

  /**
   * Measures the clusters in turn, each while the other is suspended or idle.
   *
   * The order is that of the keys of `builds` in every round. A cluster that is measured twice in a
   * row need not wake up the second time, and is then about a fifth faster.
   */
  async measure(comparison: Comparison): Promise<Round[]> {
    const { name, unit, rounds, warmUpRounds = 0, measure } = comparison;
    const measured: Round[] = [];
    for (let round = 1 - warmUpRounds; round <= rounds; round += 1) {
      const values = { current: 0, baseline: 0 };
      for (const side of this.sides) {
        const label = side.label as keyof Builds;
        if (comparison.isBrief !== true) await resumeExclusively(side, this.sides);
        values[label] = await measure(side, this.builds[label]);
        if (round > 0)
          console.log(`  ${name} ${label} round ${round}: ${rounded(values[label])} ${unit}`);
      }
      measured.push(values);
    }
    return measured.slice(warmUpRounds);
  }
}

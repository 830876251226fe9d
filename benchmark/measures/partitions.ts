import { measureAlternating, medianThroughputRatio } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { resumeExclusively } from '../load/wake.js';
import { startMetad } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { buildsToCompare } from './baseline/builds.js';
import type { VersusOptions } from './versus.js';

const PARTITION_COUNTS = [8, 1_024];
const spreadWithoutTables = { isSpread: true, projections: false };
const warmupSeconds = 15;
const plan = {
  operation: 'put',
  arrival: { kind: 'closed', outstanding: 256 },
  records: 10_000,
  valueBytes: 256,
} as const;

/**
 * Compares a spread namespace's write rates with 1,024 partitions and with 8. The two clusters take short turns, so
 * that the machine's speed affects them alike. They run `release`, or this build if it is empty.
 */
export async function manyPartitions(
  options: VersusOptions,
  release: string,
): Promise<FigureReport> {
  const build = release ? (await buildsToCompare(release)).baseline : undefined;
  const sides: SystemUnderTest[] = [];
  const ready = (side: SystemUnderTest) => resumeExclusively(side, sides);
  try {
    for (const [place, partitions] of PARTITION_COUNTS.entries()) {
      const start = (directory: string) =>
        startMetad({ ...options, ...spreadWithoutTables, partitions, directory, place, build });
      const side = await SystemUnderTest.start(
        `${partitions} partitions`,
        options.directory,
        start,
      );
      sides.push(side);
      await ready(side);
      await side.run({ ...plan, warmupSeconds: 0, seconds: warmupSeconds });
    }
    const rounds = options.rounds ?? (options.quick ? 4 : 8);
    const turns = { rounds, seconds: 3, warmupSeconds: 0.5, repeatsMax: 0, ready };
    const measured = await measureAlternating(sides, { name: 'commands@256', plan }, turns);
    const rows = [...measured].flatMap(([name, { perSecond, cpuMicros }]): Figure[] => [
      { name, unit: 'commands/s', value: perSecond },
      { name: `${name}: CPU`, unit: 'µs', value: Math.round(cpuMicros) },
    ]);
    const [few, many] = measured.values();
    rows.push({ name: 'relative rate', unit: 'ratio', value: medianThroughputRatio(many, few) });
    const note = '256 outstanding, values of 256 bytes, without projections; medians';
    return { what: 'partitions', machine: describeMachine(), note, rows };
  } finally {
    await Promise.all(sides.map((side) => side.kill()));
  }
}

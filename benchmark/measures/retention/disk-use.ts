import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFAULT_STATE_MACHINE_SETTINGS } from '@metad/state-machine';
import { formatLoadResult } from '../../load/rounds.js';
import type { Figure } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';
import { RetentionCluster } from './retention-cluster.js';

/** A busy node pauses between trims. With a much shorter period, one pause would span several. */
export const periodSeconds = 30;
/** Well below the peak rate with tables, so that the load is steady. */
const updatesPerSecond = 1_000;
const updatesPerSecondQuick = 500;
const measuredPeriods = 10;
/** Number of periods that are averaged at each end of the measurement. */
const comparedPeriods = 3;
const sampleEveryMs = 500;
const MIB = 1024 * 1024;

/** Disk use in MiB: the mean of the nodes' data directories, and the database. */
type DiskUse = Readonly<Record<'node' | 'PostgreSQL', number>>;

/**
 * Measures disk use under steady updates, first with a retention policy and then without one.
 * Snapshots grow until a partition remembers its maximum number of commands, whatever the policy. The
 * cluster therefore has one partition, and the measurement begins when that maximum is reached.
 */
export function measureDiskUse(options: VersusOptions): Promise<Figure[]> {
  return RetentionCluster.use('disk-use', { ...options, partitions: 1 }, async (cluster) => {
    const perSecond = options.quick ? updatesPerSecondQuick : updatesPerSecond;
    const arrival = { kind: 'open', perSecond, outstandingMax: 1_024 } as const;
    await cluster.keep(periodSeconds);
    const warmupCommands = options.quick ? 1 : DEFAULT_STATE_MACHINE_SETTINGS.commandsRememberedMax;
    for (let sent = 0; sent < warmupCommands;) {
      const result = await cluster.update(arrival, periodSeconds);
      if (result.completed === 0) throw new Error(`no update succeeded: ${result.firstError}`);
      sent += result.completed;
    }
    const rates: number[] = [];
    const measurePeriods = async (label: string): Promise<DiskUse[]> => {
      const periods: DiskUse[] = [];
      while (periods.length < measuredPeriods) {
        const load = cluster.update(arrival, periodSeconds);
        const use = await meanDiskUseDuring(cluster, load);
        const result = await load;
        periods.push(use);
        rates.push(result.perSecond);
        const sizes = `node ${use.node.toFixed(1)} MiB, PostgreSQL ${use.PostgreSQL.toFixed(1)} MiB`;
        console.log(`  ${label} ${periods.length}: ${sizes}, ${formatLoadResult(result)}`);
      }
      return periods;
    };
    const trimmed = await measurePeriods('trimmed period');
    await cluster.keep(null);
    await cluster.compactDatabase();
    const untrimmed = await measurePeriods('untrimmed period');
    const places = options.projections ? (['node', 'PostgreSQL'] as const) : (['node'] as const);
    return [
      { name: 'steady updates', unit: 'commands/s', value: Math.round(mean(rates)) },
      ...places.flatMap((place) =>
        figuresOf(
          place,
          trimmed.map((use) => use[place]),
          untrimmed.map((use) => use[place]),
        ),
      ),
    ];
  });
}

function figuresOf(place: string, trimmed: number[], untrimmed: number[]): Figure[] {
  const first = (sizes: number[]): number => mean(sizes.slice(0, comparedPeriods));
  const last = (sizes: number[]): number => mean(sizes.slice(-comparedPeriods));
  const growth = (sizes: number[]): number =>
    (last(sizes) - first(sizes)) / (sizes.length - comparedPeriods);
  const figure = (name: string, unit: string, value: number): Figure => ({
    name: `${place}, ${name}`,
    unit,
    value: Math.round(value * 10) / 10,
  });
  return [
    figure('first periods', 'MiB', first(trimmed)),
    figure('last periods', 'MiB', last(trimmed)),
    figure('growth with trimming', 'MiB per period', growth(trimmed)),
    figure('growth without trimming', 'MiB per period', growth(untrimmed)),
  ];
}

/** Samples disk use until `load` ends. The mean hides the rise and fall between two trims. */
async function meanDiskUseDuring(
  cluster: RetentionCluster,
  load: Promise<unknown>,
): Promise<DiskUse> {
  const nodes: number[] = [];
  const databases: number[] = [];
  const ended = load.then(() => true);
  do {
    nodes.push(...cluster.servers.nodes.map((node) => allocatedBytes(node.dataDirectory)));
    databases.push(await cluster.databaseBytes());
  } while (!(await Promise.race([ended, sleep(sampleEveryMs, false)])));
  return { node: mean(nodes) / MIB, PostgreSQL: mean(databases) / MIB };
}

/** Returns the disk space of a file or directory tree, including preallocated blocks. */
function allocatedBytes(path: string): number {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return 0;
  if (!stats.isDirectory()) return stats.blocks * 512;
  return readdirSync(path).reduce((sum, name) => sum + allocatedBytes(join(path, name)), 0);
}

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);

import type { MetadNode } from '../../test/cluster/process/metad-node.js';
import { residentBytes } from '../load/processor-use.js';
import { median } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { resumeExclusively } from '../load/wake.js';
import { namespace } from '../peers/metad/records.js';
import { raiseQuota, startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { applyOrdinaryLoad, killAndRestart } from './lifecycle/restart.js';
import type { VersusOptions } from './versus.js';

const referenceRecords = 10_000;
const SIZES = [referenceRecords, 30_000, 100_000, 300_000, 1_000_000];
const settleSeconds = 15;
const rounds = 4;
/** Seconds of ordinary load before a restart, per 100,000 records. */
const ordinarySecondsPer100k = 6;
const plan = {
  arrival: { kind: 'closed', outstanding: 256 },
  valueBytes: 256,
  seconds: 0,
  warmupSeconds: 0,
} as const;

/**
 * Fills a cluster in steps and measures it at each size. The speed of the machine drifts during the
 * run, so rates are relative to a second cluster that stays small and is measured in turns.
 */
export async function growth(options: VersusOptions): Promise<FigureReport> {
  const sides: SystemUnderTest[] = [];
  const run = async (side: SystemUnderTest, load: Partial<Parameters<typeof side.run>[0]>) => {
    await resumeExclusively(side, sides);
    return side.run({ ...plan, operation: 'put', records: referenceRecords, ...load });
  };
  try {
    for (const [place, label] of ['growing', 'reference'].entries()) {
      const side = await SystemUnderTest.start(label, options.directory, (directory) =>
        startMetad({ ...options, projections: false, directory, place }),
      );
      sides.push(side);
      await run(side, { operation: 'insert' });
      await run(side, { seconds: settleSeconds });
      await run(side, { operation: 'get', seconds: 2 });
    }
    const [growing, reference] = sides as [SystemUnderTest, SystemUnderTest];
    const servers = growing.servers as MetadServers;
    await raiseQuota(servers, namespace, Math.max(...SIZES));
    const { nodes } = servers;
    const rows: Figure[] = [];
    for (const records of options.quick ? SIZES.slice(0, 2) : SIZES) {
      const add = (what: string, unit: string, value: number): void => {
        rows.push({ name: `${what} at ${records}`, unit, value: Math.round(value * 100) / 100 });
      };
      await run(growing, { operation: 'insert', records });
      for (const operation of ['put', 'get'] as const) {
        const turn = { operation, seconds: 3, warmupSeconds: 0.5 };
        const ratios: number[] = [];
        while (ratios.length < rounds) {
          const small = await run(reference, turn);
          const large = await run(growing, { ...turn, records });
          ratios.push(large.perSecond / small.perSecond);
        }
        add(operation === 'put' ? 'commands' : 'reads', 'ratio', median(ratios));
      }
      add('memory', 'MB', Math.max(...nodes.map(({ pid }) => residentBytes(pid))) / 1e6);
      await applyOrdinaryLoad(growing, records, (records / 100_000) * ordinarySecondsPer100k);
      add('restart', 's', (await killAndRestart(nodes[2] as MetadNode)).cpuSeconds);
      // The restarted node must compile its code again before the next size is measured.
      await run(growing, { seconds: settleSeconds / 2 });
    }
    const note = '256 outstanding, values of 256 bytes, without projections; medians';
    return { what: 'growth', machine: describeMachine(), note, rows };
  } finally {
    await Promise.all(sides.map((side) => side.kill()));
  }
}

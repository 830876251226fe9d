import { measureAlternating, medianThroughputRatio } from '../load/rounds.js';
import type { Measured } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { startMetad } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from '../measures/versus.js';

const arrival = { kind: 'closed', outstanding: 256 } as const;
const shape = { operation: 'put', arrival, records: 10_000, valueBytes: 256 } as const;
const turns = { rounds: 8, seconds: 4, warmupSeconds: 1, repeatsMax: 0 };
const quickTurns = { ...turns, rounds: 3, seconds: 3 };
/** Number of warm-up commands for JIT compilation, which takes longer with projections enabled. */
const settleCommands = { quick: 40_000, full: 100_000 };

/** Compares command throughput with no tables, with shared tables and with per-node tables. */
export async function tables(options: VersusOptions): Promise<FigureReport> {
  const sides: SystemUnderTest[] = [];
  const start = async (label: string, place: number, written?: 'own' | 'shared') => {
    const given = { ...options, place, projections: written !== undefined };
    const side = await SystemUnderTest.start(label, options.directory, (directory) =>
      startMetad({ ...given, ...(written ? { tables: written } : {}), directory }),
    );
    sides.push(side);
  };
  try {
    await start('no tables', 0);
    await start('shared tables', 1, 'shared');
    await start('own tables', 2, 'own');
    for (const side of sides) {
      const wanted = options.quick ? settleCommands.quick : settleCommands.full;
      for (let done = 0; done < wanted;) {
        done += (await side.run({ ...shape, seconds: 5, warmupSeconds: 0 })).completed;
      }
      await side.servers.settled?.();
    }
    const load = { name: 'commands@256', plan: shape };
    const measured = await measureAlternating(sides, load, options.quick ? quickTurns : turns);
    const note = '256 outstanding, three nodes, one PostgreSQL; medians of turns';
    return { what: 'tables', machine: describeMachine(), note, rows: figuresOf(measured) };
  } finally {
    for (const side of sides) await side.stop();
  }
}

function figuresOf(measured: ReadonlyMap<string, Measured>): Figure[] {
  const [[, without], ...written] = [...measured] as [[string, Measured], ...[string, Measured][]];
  const rows: Figure[] = [];
  for (const [label, { perSecond, cpuMicros, p99 }] of measured) {
    rows.push({ name: label, unit: 'commands/s', value: Math.round(perSecond) });
    rows.push({ name: `${label}, for one command`, unit: 'µs of CPU', value: cpuMicros });
    rows.push({ name: `${label}, p99`, unit: 'ms', value: Math.round(p99 / 100) / 10 });
  }
  for (const [label, side] of written) {
    const byCpu = Math.round((without.cpuMicros / side.cpuMicros) * 100) / 100;
    const value = medianThroughputRatio(side, without);
    rows.push({ name: `${label}, of no tables`, unit: 'times', value });
    rows.push({ name: `${label}, by processor time`, unit: 'times', value: byCpu });
  }
  return rows;
}

import { parseArgs } from 'node:util';
import { generateSimulationPlan } from '../faults/plan.js';
import { runSimulation } from '../simulate.js';
import type { SimulationDetailLevel, SimulationReport } from '../simulate.js';
import { parseSimulationDetailLevel, shellCommandToReplaySeed } from './arguments.js';

// npm run sim:soak -- --minutes N [--from <seed>] [--level members|whole|core|retention|placement]
//
// Runs consecutive seeds until the time is up, then prints totals. Of every six seeds, two run at
// level `members` and one at each other level. Each failure prints the command that replays it and
// sets the exit code to 1.

interface Totals {
  seeds: Record<SimulationDetailLevel, number>;
  virtualHours: number;
  events: number;
  applied: number;
  operations: number;
  violations: number;
  faults: Record<string, number>;
}

function add(totals: Totals, level: SimulationDetailLevel, report: SimulationReport): void {
  totals.seeds[level] += 1;
  totals.virtualHours += report.virtualMs / 3_600_000;
  totals.events += report.events;
  totals.applied += report.applied;
  totals.operations += report.operations;
  for (const [kind, count] of Object.entries(report.faults)) {
    totals.faults[kind] = (totals.faults[kind] ?? 0) + count;
  }
}

const usage = `usage: npm run sim:soak -- [--minutes 30] [--from <seed>]
                              [--level members|whole|core|retention|placement]
  Runs consecutive seeds until the time is up. By default it starts at an arbitrary seed
  and uses all levels.`;

const LEVELS: readonly SimulationDetailLevel[] = [
  'core',
  'members',
  'whole',
  'members',
  'retention',
  'placement',
];

async function main(): Promise<void> {
  const { values: options } = parseArgs({
    options: {
      minutes: { type: 'string' },
      from: { type: 'string' },
      level: { type: 'string' },
      help: { type: 'boolean' },
    },
  });
  if (options.help) return console.log(usage);
  const minutes = Number(options.minutes ?? 30);
  const from = Number(options.from ?? Date.now() % 1_000_000_000);
  const only = options.level === undefined ? null : parseSimulationDetailLevel(options.level);
  const until = Date.now() + minutes * 60_000;
  const totals: Totals = {
    seeds: { core: 0, whole: 0, members: 0, retention: 0, placement: 0 },
    virtualHours: 0,
    events: 0,
    applied: 0,
    operations: 0,
    violations: 0,
    faults: {},
  };
  let spoke = Date.now();
  for (let seed = from; Date.now() < until; seed += 1) {
    const level = only ?? LEVELS[seed % LEVELS.length] ?? 'whole';
    try {
      add(totals, level, await runSimulation(generateSimulationPlan(seed), level));
    } catch (error) {
      totals.violations += 1;
      process.exitCode = 1;
      console.error(`${shellCommandToReplaySeed(level, seed)}\n  ${String(error)}`);
    }
    if (Date.now() - spoke < 60_000) continue;
    spoke = Date.now();
    console.log(`seed ${seed}: ${JSON.stringify(totals.seeds)}`);
  }
  console.log(JSON.stringify({ minutes, from, ...totals }, null, 2));
}

await main();

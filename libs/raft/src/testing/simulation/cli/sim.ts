import { parseArgs } from 'node:util';
import { generateSimulationPlan, restrictSimulationPlan } from '../faults/plan.js';
import { ALL_PLANTED_BUGS } from '../faults/planted-bugs.js';
import { runSimulation } from '../simulate.js';
import { parseSimulationDetailLevel } from './arguments.js';

// npm run sim -- <seed> [--level core|whole|members|retention|placement] [--bug <name>]
//
// Replays one seed. Prints its plan, then its report or the violated invariant (exit code 1).
// `--bug` first injects one of the planted bugs.

const usage = `usage: npm run sim -- <seed> [--level core|whole|members|retention|placement] [--bug <name>]
  bugs: ${ALL_PLANTED_BUGS.map(({ name }) => name).join(', ')}`;

async function main(): Promise<void> {
  const { values: options, positionals: rest } = parseArgs({
    options: { level: { type: 'string' }, bug: { type: 'string' }, help: { type: 'boolean' } },
    allowPositionals: true,
  });
  const seed = Number(rest[0]);
  if (options.help || rest.length === 0 || !Number.isInteger(seed)) {
    console.log(usage);
    process.exitCode = options.help ? 0 : 1;
    return;
  }
  const bug = ALL_PLANTED_BUGS.find(({ name }) => name === options.bug) ?? null;
  const drawn = generateSimulationPlan(seed);
  const plan = bug?.focus === undefined ? drawn : restrictSimulationPlan(drawn, bug.focus);
  console.log(plan);
  try {
    console.log(await runSimulation(plan, parseSimulationDetailLevel(options.level), bug));
  } catch (error) {
    console.error(error);
    process.exitCode = 1;
  }
}

await main();

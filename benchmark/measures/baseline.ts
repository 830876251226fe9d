import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { measureAlternating, medianThroughputRatio } from '../load/rounds.js';
import { SystemUnderTest } from '../load/side.js';
import { resumeExclusively } from '../load/wake.js';
import { startMetad } from '../peers/metad/servers.js';
import { assertInstalled, CannotStart } from '../peers/packages.js';
import { closedLoopPlan, commandLoad, QUICK, warmUpSystem, type VersusOptions } from './versus.js';

/** Returns the script of each build by its label. This build uses the default script. */
export function buildsToCompare(program: string): Record<string, string | undefined> {
  if (!program || !existsSync(program)) {
    throw new CannotStart("pass the path of the other build's dist/src/main.js");
  }
  return { current: undefined, baseline: resolve(program) };
}

/**
 * Compares this build with another one, such as a release, in alternating rounds. `program` is the
 * other build's `dist/src/main.js`. The results are printed and not saved.
 */
export async function baseline(options: VersusOptions, program: string): Promise<void> {
  const builds = buildsToCompare(program);
  await assertInstalled(['metad']);
  const sides: SystemUnderTest[] = [];
  try {
    for (const [label, program] of Object.entries(builds)) {
      const start = (directory: string) =>
        startMetad({ ...options, directory, program, place: sides.length });
      sides.push(await SystemUnderTest.start(label, options.directory, start));
    }
    await Promise.all(sides.map((side) => warmUpSystem(side, { ...QUICK, settledAt: Infinity })));
    const reads = { name: 'reads@256', plan: closedLoopPlan(QUICK, 'get', 256) };
    const loads = [commandLoad(QUICK, 256), commandLoad(QUICK, 64), commandLoad(QUICK, 1), reads];
    const lines: string[] = [];
    for (const load of options.quick ? loads.slice(0, 1) : loads) {
      const measured = await measureAlternating(sides, load, {
        ...QUICK.rounds,
        rounds: options.rounds ?? 10,
        endsAt: Infinity,
        ready: (side) => resumeExclusively(side, sides),
      });
      const [current, other] = [measured.get('current'), measured.get('baseline')];
      lines.push(
        `${load.name}: ${medianThroughputRatio(current, other)} times the baseline's throughput, ` +
          `${current?.cpuMicros} µs of CPU time each against ${other?.cpuMicros} µs`,
      );
    }
    console.log(lines.join('\n'));
  } finally {
    await Promise.all(sides.map((side) => side.kill()));
  }
}

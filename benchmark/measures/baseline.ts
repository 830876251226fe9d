import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import {
  buildRelease,
  inPlaceReleases,
  missingHistory,
} from '../../test/cluster/process/release-builds.js';
import { measureAlternating, medianThroughputRatio } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { resumeExclusively } from '../load/wake.js';
import { startMetad } from '../peers/metad/servers.js';
import { assertInstalled, CannotStart } from '../peers/packages.js';
import { closedLoopPlan, commandLoad, QUICK, warmUpSystem, type VersusOptions } from './versus.js';

/** Returns the script of each build by its label. This build uses the default script. */
export async function buildsToCompare(
  program: string,
): Promise<Record<string, string | undefined>> {
  return { current: undefined, baseline: await resolveProgram(program) };
}

/** Returns the script that a release name or a path refers to. A release is built if necessary. */
async function resolveProgram(program: string): Promise<string> {
  const release = inPlaceReleases.find(({ name }) => name === program);
  if (release === undefined) {
    if (program && existsSync(program)) return resolve(program);
    const names = inPlaceReleases.map(({ name }) => name).join(', ');
    throw new CannotStart(
      `pass a release (${names}) or the path of another build's dist/src/main.js`,
    );
  }
  const missing = missingHistory(release.commit);
  if (missing !== null) throw new CannotStart(`cannot build release ${release.name}: ${missing}`);
  return (await buildRelease(release.commit)).node;
}

/**
 * Compares this build with another one in alternating rounds. `program` is a release name or the
 * other build's `dist/src/main.js`. The results are printed and not saved.
 */
export async function baseline(options: VersusOptions, program: string): Promise<void> {
  const builds = await buildsToCompare(program);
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

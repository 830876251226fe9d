import { spawnSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { packageRoot } from '../../test/cluster/process/metad-node.js';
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

/** Returns the script that a release, a path or a commit refers to. Commits are built if necessary. */
async function resolveProgram(program: string): Promise<string> {
  const release = inPlaceReleases.find(({ name }) => name === program);
  if (release === undefined) {
    if (program && existsSync(program)) return scriptAt(program);
    return (await buildRelease(resolveCommit(program))).node;
  }
  const missing = missingHistory(release.commit);
  if (missing !== null) throw new CannotStart(`cannot build release ${release.name}: ${missing}`);
  return (await buildRelease(release.commit)).node;
}

function scriptAt(path: string): string {
  const script = resolve(path, statSync(path).isDirectory() ? 'dist/src/main.js' : '');
  if (existsSync(script)) return script;
  throw new CannotStart(`${script} does not exist; run npm run build in ${path}`);
}

function resolveCommit(revision: string): string {
  const args = ['rev-parse', '--verify', '--end-of-options', `${revision}^{commit}`];
  const { status, stdout } = spawnSync('git', args, { cwd: packageRoot(), encoding: 'utf8' });
  if (status === 0) return stdout.trim();
  const names = inPlaceReleases.map(({ name }) => name).join(', ');
  throw new CannotStart(
    `pass a release (${names}), a commit, or the path of a built checkout or of its dist/src/main.js`,
  );
}

/** Compares this build with another one in alternating rounds. The results are only printed. */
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

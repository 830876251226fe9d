import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { alternate, ratioByTurns } from '../load/rounds.js';
import { Side } from '../load/side.js';
import { wakeAlone } from '../load/wake.js';
import { startMetad } from '../peers/metad/servers.js';
import { assertInstalled, CannotStart } from '../peers/packages.js';
import { closed, commandsIn, QUICK, settle, type VersusOptions } from './versus.js';

/**
 * Compares this build with another one, such as a release, in alternating rounds. `program` is the
 * other build's `dist/src/main.js`. The results are printed and not saved.
 */
export async function baseline(options: VersusOptions, program: string): Promise<void> {
  if (!program || !existsSync(program)) {
    throw new CannotStart("pass the path of the other build's dist/src/main.js");
  }
  await assertInstalled(['metad']);
  const builds = { current: undefined, baseline: resolve(program) };
  const sides: Side[] = [];
  try {
    for (const [label, program] of Object.entries(builds)) {
      const start = (directory: string) =>
        startMetad({ ...options, directory, program, place: sides.length });
      sides.push(await Side.start(label, options.directory, start));
    }
    await Promise.all(sides.map((side) => settle(side, { ...QUICK, settledAt: Infinity })));
    const reads = { name: 'reads@256', plan: closed(QUICK, 'get', 256) };
    const loads = [commandsIn(QUICK, 256), commandsIn(QUICK, 64), commandsIn(QUICK, 1), reads];
    const lines: string[] = [];
    for (const load of options.quick ? loads.slice(0, 1) : loads) {
      const measured = await alternate(sides, load, {
        ...QUICK.rounds,
        rounds: options.rounds ?? 10,
        endsAt: Infinity,
        ready: (side) => wakeAlone(side, sides),
      });
      const [current, other] = [measured.get('current'), measured.get('baseline')];
      lines.push(
        `${load.name}: ${ratioByTurns(current, other)} times the baseline's throughput, ` +
          `${current?.cpuMicros} µs of CPU time each against ${other?.cpuMicros} µs`,
      );
    }
    console.log(lines.join('\n'));
  } finally {
    await Promise.all(sides.map((side) => side.kill()));
  }
}

import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { totalCpuSeconds as cpuOf } from '../load/processor-use.js';
import { startMetad } from '../peers/metad/servers.js';
import type { VersusOptions } from './versus.js';
import { formatLoadResult } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';

const topMax = 45;

interface CpuProfile {
  readonly nodes: readonly {
    readonly id: number;
    readonly callFrame: { functionName: string; url: string; lineNumber: number };
  }[];
  /** Start of the profile in microseconds, on the same monotonic clock as `process.hrtime`. */
  readonly startTime: number;
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

/** Runs the metad nodes under load with `--cpu-prof` and prints the most expensive functions. */
export async function profile(
  options: VersusOptions,
  outstanding: number,
  operation: 'put' | 'get',
): Promise<void> {
  const folder = join(options.directory, 'profiles');
  mkdirSync(folder);
  const nodeFlags = ['--cpu-prof', `--cpu-prof-dir=${folder}`, '--cpu-prof-interval=500'];
  const side = await SystemUnderTest.start('metad', options.directory, (directory) =>
    startMetad({ ...options, directory, nodeFlags }),
  );
  const arrival = { kind: 'closed', outstanding } as const;
  const shape = { records: 10_000, valueBytes: 256, warmupSeconds: 2, seconds: 12 };
  const groups = { ...side.servers.groups?.() };
  const before = Object.entries(groups).map(([name, pids]) => [name, cpuOf(pids)] as const);
  if (operation === 'get') await side.run({ operation: 'insert', arrival, ...shape, seconds: 0 });
  const result = await side.run({ operation, arrival, ...shape });
  const commands = result.completed * (1 + shape.warmupSeconds / shape.seconds);
  for (const [name, seconds] of before) {
    const micros = ((cpuOf(groups[name] ?? []) - seconds) * 1e6) / commands;
    console.log(`${name}: ${micros.toFixed(1)} µs of CPU per request`);
  }
  const until = monotonicMicros();
  console.log(formatLoadResult(result));
  await side.stop();
  const files = readdirSync(folder).filter((name) => name.endsWith('.cpuprofile'));
  const profiles = files.map((name) => readProfile(join(folder, name)));
  const counted = { from: until - result.seconds * 1e6, until, commands: result.completed };
  report(profiles, counted);
}

const monotonicMicros = (): number => Number(process.hrtime.bigint() / 1_000n);

/** The part of a CPU profile that is reported. It excludes startup and shutdown. */
interface Counted {
  readonly from: number;
  readonly until: number;
  readonly commands: number;
}

const readProfile = (path: string): CpuProfile =>
  JSON.parse(readFileSync(path, 'utf8')) as CpuProfile;

/** Prints each function's self time, summed over the nodes, as a share of their non-idle time. */
function report(profiles: readonly CpuProfile[], { from, until, commands }: Counted): void {
  const selfMicros = new Map<string, number>();
  for (const { nodes, samples, timeDeltas, startTime } of profiles) {
    let now = startTime;
    const names = new Map(nodes.map(({ id, callFrame }) => [id, nameOf(callFrame)]));
    samples.forEach((id, at) => {
      now += timeDeltas[at] ?? 0;
      if (now < from || now > until) return;
      const name = names.get(id) ?? '?';
      selfMicros.set(name, (selfMicros.get(name) ?? 0) + (timeDeltas[at] ?? 0));
    });
  }
  selfMicros.delete('(idle)');
  selfMicros.delete('(root)');
  const busy = [...selfMicros.values()].reduce((sum, value) => sum + value, 0);
  const rows = [...selfMicros].sort(([, a], [, b]) => b - a).slice(0, topMax);
  const each = (busy / commands).toFixed(1);
  console.log(`${profiles.length} nodes busy ${(busy / 1e6).toFixed(1)} s, ${each} µs per request`);
  for (const [name, micros] of rows) {
    const share = ((micros / busy) * 100).toFixed(1).padStart(5);
    console.log(`${share} % ${(micros / commands).toFixed(2).padStart(6)} µs  ${name}`);
  }
}

function nameOf({ functionName, url, lineNumber }: CpuProfile['nodes'][0]['callFrame']): string {
  const file = url.replace(/^.*\/(dist|node_modules)\//, '').replace(/^file:\/\//, '');
  const name = functionName === '' ? '(anonymous)' : functionName;
  return url === '' ? name : `${name} ${file}:${lineNumber + 1}`;
}

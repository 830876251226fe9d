import { execFile } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { forEachConcurrently } from '../../tools/demo/control-plane.js';
import type { VersusOptions } from '../measures/versus.js';
import { assertPackagesInstalled, CannotStart, deployedNode } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { LOADS } from './loads.js';
import { MEASURED_OPERATIONS } from './operation-counts.js';

/** Each path is a program in this folder, with the loads that it can execute. */
const PATHS = { apply: Object.keys(LOADS), leader: Object.keys(LOADS), rows: ['puts'] };

const COUNTS = Object.entries(PATHS).flatMap(([path, loads]) =>
  loads.map((load) => ({ name: load === 'puts' ? path : `${path}-${load}`, path, load })),
);
type Count = (typeof COUNTS)[number];

const VALGRIND_FLAGS = ['--tool=cachegrind', '--cache-sim=no', '--smc-check=all-non-file'];

/** A node sets the first flag too. The others make compilation and collection independent of timing. */
const V8_FLAGS = [
  '--no-allocation-site-pretenuring',
  '--predictable',
  '--hash-seed=1',
  '--random-seed=1',
  '--min-semi-space-size=16',
  '--max-semi-space-size=16',
  // A full collection would fall into some counts and not into others.
  '--initial-old-space-size=1024',
  // Collections between turns of the event loop would fall into step with the rounds of a load.
  '--no-minor-gc-task',
];

/**
 * Counts the machine instructions of one operation on each path, or only on `path`. Unlike a rate,
 * the count repeats on a busy machine, so it shows a gain of 1%. It ignores cache misses and the
 * kernel.
 */
export async function instructions(options: VersusOptions, path: string): Promise<FigureReport> {
  const counts = COUNTS.filter(({ name }) => path === '' || name === path);
  if (counts.length === 0) {
    const names = COUNTS.map(({ name }) => name).join(', ');
    throw new CannotStart(`unknown path "${path}"; expected one of: ${names}`);
  }
  await assertPackagesInstalled(['valgrind']);
  const node = options.binary ?? (await deployedNode());
  const rows = new Array<Figure>(counts.length);
  await forEachConcurrently([...counts.entries()], availableParallelism(), async ([at, one]) => {
    const total = await countInstructions(node, one, options.directory);
    const value = Math.round(total / MEASURED_OPERATIONS);
    rows[at] = { name: one.name, unit: 'instructions', value };
  });
  const note = `per operation, over ${MEASURED_OPERATIONS} operations, counted by Cachegrind`;
  return { what: 'instructions', machine: describeMachine(), note, rows };
}

/** Excludes the program's start, its preparation and the warm-up. */
async function countInstructions(
  node: string,
  { path, load }: Count,
  directory: string,
): Promise<number> {
  const { stderr } = await promisify(execFile)('valgrind', [
    ...VALGRIND_FLAGS,
    `--cachegrind-out-file=${join(directory, 'cachegrind.%p')}`,
    node,
    ...V8_FLAGS,
    fileURLToPath(new URL(`${path}.js`, import.meta.url)),
    load,
  ]);
  const counts = [...stderr.replaceAll(',', '').matchAll(/I\s+refs:\s+(\d+)/g)];
  // Two counts come from `reportProgress`, and the last one from the program's exit.
  if (counts.length !== 3) throw new Error(`expected three counts from Valgrind:\n${stderr}`);
  return Number(counts[1]?.[1]) - Number(counts[0]?.[1]);
}

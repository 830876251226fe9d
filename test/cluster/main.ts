import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { judge } from './check/verdict.js';
import { PLANTS, readRunOptions, usage } from './run-options.js';
import type { Plant, RunOptions } from './run-options.js';
import { runCluster } from './run.js';

/**
 * Entry point of `npm run test:cluster`, which runs real processes under faults generated from a
 * seed and checks the results. Exits with 0 for a pass, 1 for a violated guarantee and 2 otherwise.
 */
const EXIT = { PASS: 0, FAIL: 1, 'NO PASS': 2 } as const;
const shownMax = 12;
const teethMinutes = 0.3;
/** The faults without which a planted bug has no effect. */
const FAULTS_FOR_PLANT: Partial<Record<Plant, Partial<RunOptions>>> = {
  'no-fsync': { faults: ['power-loss'] },
  'executed-backlog': { silences: ['frozen-node'] },
  'two-groups': { silences: ['frozen-node'] },
};

const say = (line: string): void => void process.stdout.write(`${line}\n`);

async function main(): Promise<void> {
  const given = process.argv.slice(2);
  if (given.includes('--help') || given.includes('-h')) return say(usage);
  const options = readRunOptions(given);
  if (options.teeth) process.exitCode = (await detectsPlantedBugs(options)) ? 0 : 1;
  else process.exitCode = EXIT[await runOnce(options)];
}

async function runOnce(options: RunOptions): Promise<keyof typeof EXIT> {
  const { seed, minutes, nodes, partitions, plant } = options;
  say(
    `seed ${seed}, ${minutes} minutes, ${nodes} nodes, replicas ${options.replicas}, ${partitions} partitions, plant ${plant}`,
  );
  const directory = mkdtempSync(join(tmpdir(), 'metad-cluster-'));
  chmodSync(directory, 0o755); // PostgreSQL runs as another user.
  const findings = await runCluster(options, directory, say);
  for (const [name, count] of Object.entries(findings.counts).sort()) {
    say(`${name}: ${count.answered} answered, ${count.unknown} unknown, ${count.failed} failed`);
  }
  for (const [name, { count }] of Object.entries(findings.coverage)) say(`${name} ${count}`);
  const { verdict, reasons } = judge(findings);
  for (const reason of reasons.slice(0, shownMax)) say(`- ${reason}`);
  if (reasons.length > shownMax) say(`- and ${reasons.length - shownMax} more`);
  const keep = verdict !== 'PASS' && plant === 'none';
  if (keep) say(`logs and data are kept in ${directory}`);
  else rmSync(directory, { recursive: true, force: true });
  say(`seed ${seed} verdict ${verdict}`);
  return verdict;
}

/**
 * Tests the harness itself: runs once with each planted bug and returns true if all are detected.
 */
async function detectsPlantedBugs(options: RunOptions): Promise<boolean> {
  const missed: string[] = [];
  for (const plant of PLANTS.filter((name) => name !== 'none')) {
    const faultless = { ...options, minutes: teethMinutes, plant, faults: [], silences: [] };
    const verdict = await runOnce({ ...faultless, ...FAULTS_FOR_PLANT[plant] });
    if (verdict !== 'FAIL') missed.push(plant);
  }
  say(missed.length === 0 ? 'all plants were found' : `not found: ${missed.join(', ')}`);
  return missed.length === 0;
}

main().catch((error: unknown) => {
  say(`${error instanceof Error ? error.message : String(error)}\n${usage}`);
  // Clients that were not closed would try to reconnect for ever.
  process.exit(2);
});
